package io.curvefs.client.tree.writeback;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.JobCaller;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HeldJournal;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.RemovedEntry;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import io.curvefs.proto.WritebackResult;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** {@code curvefs writeback restore} on a file system whose trash is off. */
@Tag("extended")
@Timeout(120)
class RestoreAfterLossJobTest {
  private static final int OWNER = 1000;
  private static final long LIVE_WRITER = 1;
  private static final long LOST_WRITER = 2;

  private static LocalCluster cluster;
  private static LocalMount mount;
  private static int number;

  private InodeId top;

  @BeforeAll
  static void mount(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 2);
    cluster.createFileSystem("loss");
    mount = new LocalMount(cluster, "loss");
    mount
        .meta
        .pendingWrites()
        .hold(
            () -> HeldJournal.newBuilder().addWriters(LIVE_WRITER).setAcceptsWrites(true).build());
    while (!mount.meta.pendingWrites().isAvailable()) {
      mount.meta.scheduler().pause(Duration.ofMillis(50));
    }
  }

  @AfterAll
  static void unmount() throws IOException {
    mount.close();
    cluster.close();
  }

  @BeforeEach
  void makeTop() throws IOException {
    top = directory(InodeId.ROOT, "run" + ++number);
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static InodeId make(InodeId parent, String name, FileType type) throws IOException {
    return mount
        .vfs
        .entries()
        .make(new CallerIdentity(OWNER, OWNER), parent, name(name), type, 0755, 0)
        .id();
  }

  private static InodeId directory(InodeId parent, String name) throws IOException {
    return make(parent, name, FileType.DIRECTORY);
  }

  /** Creates a file with a writer's mark, or an uploaded one for writer 0. */
  private static InodeId file(InodeId parent, String name, long writer) throws IOException {
    InodeId file = make(parent, name, FileType.REGULAR);
    if (writer != 0) {
      MarkPending.Builder mark =
          MarkPending.newBuilder()
              .setInode(file.value())
              .setWrite(
                  mount
                      .meta
                      .pendingWrites()
                      .newMark()
                      .setWriter(writer)
                      .setSequence(1)
                      .setLength(9));
      assertThat(mount.namespace.markPending(mark)).isNotNull();
    }
    // A new coordinator reports no loss at first.
    while (writer == LOST_WRITER
        && mount
                .meta
                .pendingWrites()
                .list(mount.meta.groupOf(file), ByteString.EMPTY)
                .getLostWritersCount()
            == 0) {
      mount.meta.scheduler().pause(Duration.ofMillis(50));
    }
    return file;
  }

  /** Removes in a later millisecond than the previous step. */
  private static void asOwner(DeleterScope.Work<IOException> removal) throws IOException {
    nextMillisecond();
    DeleterScope.run(Deleter.newBuilder().setUid(OWNER).build(), removal);
    nextMillisecond();
  }

  private static void nextMillisecond() {
    long now = WallClock.SYSTEM.millis();
    while (WallClock.SYSTEM.millis() < now + 2) {
      Thread.onSpinWait();
    }
  }

  private InodeId saveDirectory(String name, long writer) throws IOException {
    InodeId step = directory(top, name);
    file(step, "shard-0", 0);
    file(step, "shard-1", writer);
    return step;
  }

  private void removeDirectory(String name) throws IOException {
    InodeId step = child(name);
    for (String shard : names(step)) {
      asOwner(() -> mount.vfs.entries().unlink(step, name(shard)));
    }
    asOwner(() -> mount.vfs.entries().removeDirectory(top, name(name)));
  }

  private InodeId saveByRename(long writer) throws IOException {
    InodeId file = file(top, "tmp", writer);
    asOwner(() -> mount.vfs.entries().rename(top, name("tmp"), top, name("ckpt")));
    return file;
  }

  private InodeId child(String name) throws IOException {
    return mount.namespace.fetchChild(top, name(name));
  }

  private static List<String> names(InodeId directory) throws IOException {
    return mount.namespace.listWithAttributes(directory, ByteString.EMPTY).entries().stream()
        .map(entry -> entry.name().toStringUtf8())
        .toList();
  }

  private List<String> restore(int uid) throws IOException {
    return run(uid, job -> new RestoreAfterLossJob(mount.vfs.trees(), job).run());
  }

  private List<String> run(int uid, TreeJob work) throws IOException {
    TreeJobContext job = new TreeJobContext(new JobCaller(uid, uid, Set.of(), 0, true), top, 1);

    job.run(work);
    TreeStatus status = job.status();
    assertThat(status.hasFailure()).isFalse();
    List<String> lines = new ArrayList<>();
    for (TreeProblem piece : status.getSkippedList()) {
      WritebackResult result = WritebackResult.parseFrom(piece.getResult());
      RemovedEntry entry = result.getRemoved();
      if (result.hasRemoved()) {
        lines.add(
            entry.getOutcome()
                + " "
                + entry.getPath().toStringUtf8()
                + (entry.getUploading() ? " uploading" : ""));
      } else if (result.getFile().getLost()) {
        lines.add(
            (result.getFile().getRemoved() ? "removed " : "lost ")
                + result.getFile().getPath().toStringUtf8());
      }
    }
    return lines;
  }

  @Test
  void complete_directories_come_back_once_and_only_for_their_deleter() throws IOException {
    saveDirectory("step-0", 0);
    saveDirectory("step-1", 0);
    saveDirectory("step-2", LIVE_WRITER);
    removeDirectory("step-0");
    saveDirectory("step-3", LOST_WRITER);
    removeDirectory("step-1");
    removeDirectory("step-2");
    saveDirectory("step-4", LOST_WRITER);
    removeDirectory("step-3");

    assertThat(restore(OWNER + 1)).containsExactly("lost step-4/shard-1");
    assertThat(restore(OWNER))
        .containsExactly(
            "RESTORED step-1",
            "RESTORED step-2 uploading",
            "LOST step-3",
            "lost step-4/shard-1",
            "removed step-3/shard-1");
    assertThat(names(child("step-1"))).containsExactly("shard-0", "shard-1");
    assertThat(restore(OWNER)).noneMatch(line -> line.startsWith("RESTORED"));
    assertThat(names(top)).containsExactly("step-1", "step-2", "step-4");
  }

  @Test
  void the_newest_complete_version_replaces_a_lost_file_once() throws IOException {
    file(top, "ckpt.lost", 0);
    saveByRename(0);
    saveByRename(LOST_WRITER);
    InodeId complete = saveByRename(0);
    saveByRename(LOST_WRITER);
    InodeId last = saveByRename(LOST_WRITER);

    assertThat(restore(OWNER)).startsWith("LOST ckpt", "RESTORED ckpt", "lost ckpt.lost.2");
    assertThat(restore(OWNER)).contains("NAME_IN_USE ckpt");
    assertThat(child("ckpt")).isEqualTo(complete);
    assertThat(child("ckpt.lost.2")).isEqualTo(last);
  }

  @Test
  void a_directory_with_a_lost_file_makes_room_for_its_predecessor() throws IOException {
    InodeId previous = saveDirectory("last", 0);
    saveDirectory("tmp", LOST_WRITER);
    removeDirectory("last");
    mount.vfs.entries().rename(top, name("tmp"), top, name("last"));

    assertThat(restore(OWNER)).containsExactly("RESTORED last", "lost last.lost/shard-1");
    assertThat(child("last")).isEqualTo(previous);
  }

  @Test
  void a_lost_file_that_was_removed_still_leads_back_and_can_be_discarded() throws IOException {
    InodeId previous = saveByRename(0);
    saveByRename(LOST_WRITER);
    asOwner(() -> mount.vfs.entries().unlink(top, name("ckpt")));

    assertThat(restore(OWNER)).containsExactly("LOST ckpt", "RESTORED ckpt", "removed ckpt");
    assertThat(child("ckpt")).isEqualTo(previous);
    assertThat(run(OWNER, job -> new UploadsJob(mount.vfs.trees(), job).discard()))
        .containsExactly("removed ckpt");
    assertThat(restore(OWNER)).isEmpty();
  }

  @Test
  void a_checkpoint_comes_back_although_another_user_removed_its_parent() throws IOException {
    InodeId old = directory(top, "old");
    InodeId previous = file(old, "ckpt", 0);
    saveByRename(LOST_WRITER);
    asOwner(() -> mount.vfs.entries().unlink(old, name("ckpt")));
    mount.vfs.entries().removeDirectory(top, name("old"));

    assertThat(restore(OWNER)).containsExactly("RESTORED old/ckpt", "lost ckpt");
    assertThat(mount.namespace.fetchChild(child("old"), name("ckpt"))).isEqualTo(previous);
  }

  @Test
  void locks_and_the_journals_of_databases_stay_removed() throws IOException {
    InodeId git = directory(top, ".git");
    file(git, "master", 0);
    saveDirectory("step-1", 0);
    saveDirectory("step-2", LOST_WRITER);
    removeDirectory("step-1");
    asOwner(() -> mount.vfs.entries().unlink(git, name("master")));
    for (String name : List.of("metrics.db-journal", "save.lock")) {
      file(top, name, 0);
      asOwner(() -> mount.vfs.entries().unlink(top, name(name)));
    }

    assertThat(restore(OWNER)).contains("TRANSIENT metrics.db-journal");
    assertThat(names(top)).containsExactly(".git", "step-1", "step-2");
    assertThat(names(git)).isEmpty();
  }

  @Test
  void nothing_comes_back_while_the_successor_is_being_uploaded() throws IOException {
    saveDirectory("step-1", 0);
    saveDirectory("step-2", LIVE_WRITER);
    removeDirectory("step-1");

    assertThat(restore(OWNER)).isEmpty();
    assertThat(names(top)).containsExactly("step-2");
  }
}
