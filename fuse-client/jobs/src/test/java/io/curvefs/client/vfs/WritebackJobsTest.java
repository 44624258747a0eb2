package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.writeback.ResumeJob;
import io.curvefs.client.tree.writeback.UploadsJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.ResumeAfterLoss;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.WritebackMode;
import io.curvefs.proto.WritebackResult;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The jobs of {@code curvefs writeback status}, {@code wait} and {@code discard}. */
@Tag("extended")
class WritebackJobsTest extends WritebackFixture {
  private static final int OWNER = 1000;
  private static final int STRANGER = 1001;
  private static final byte[] DATA = random(1, 300_000);

  private static TreeJobContext context(int uid, InodeId start, String... covered) {
    MountPoints points =
        MountPoints.covering(
            Stream.of(covered).map(name -> new MountPoints.Entry(start.value(), name)).toList());
    return new TreeJobContext(new JobCaller(uid, uid, Set.of(), 0, true, points), start, 1);
  }

  private static List<WritebackResult> results(TreeJobContext job) throws IOException {
    List<WritebackResult> results = new ArrayList<>();
    for (TreeProblem piece : job.status().getSkippedList()) {
      results.add(WritebackResult.parseFrom(piece.getResult()));
    }
    return results;
  }

  private static List<WritebackResult> status(LocalMount where, TreeJobContext job)
      throws IOException {
    job.run(each -> new UploadsJob(where.vfs.trees(), each).list(WritebackMode.WRITEBACK_NONE));
    return results(job);
  }

  private static Stream<String> paths(List<WritebackResult> results) {
    return results.stream()
        .filter(WritebackResult::hasFile)
        .map(result -> result.getFile().getPath().toStringUtf8());
  }

  private PendingFile discard(int uid, InodeId file) throws IOException {
    TreeJobContext job = context(uid, file);
    job.run(each -> new UploadsJob(other.vfs.trees(), each).discard(true));
    return results(job).get(0).getFile();
  }

  /** Starts a wait on the other host, and returns once it has found these files. */
  private FutureTask<List<WritebackResult>> startWait(int files) throws Exception {
    TreeJobContext job = context(OWNER, InodeId.ROOT);
    FutureTask<List<WritebackResult>> wait =
        new FutureTask<>(
            () -> {
              job.run(each -> new UploadsJob(other.vfs.trees(), each).await());
              return results(job);
            });
    new Thread(wait).start();
    awaitThat(
        "the search", () -> job.status().getCountsOrDefault(UploadsJob.FILES_LEFT, 0) == files);
    return wait;
  }

  private void writeIn(String directory, int mode) throws IOException {
    write("moved", DATA);
    InodeId parent =
        mount
            .vfs
            .entries()
            .make(CALLER, InodeId.ROOT, name(directory), FileType.DIRECTORY, mode, 0)
            .id();
    mount.vfs.entries().rename(InodeId.ROOT, name("moved"), parent, name("file"));
  }

  @Test
  void status_shows_only_what_find_would() throws Exception {
    shut();
    writeIn("public", 0755);
    writeIn("private", 0700);
    writeIn("covered", 0755);
    assertThat(paths(status(other, context(OWNER, InodeId.ROOT))))
        .containsExactlyInAnyOrder("public/file", "private/file", "covered/file");
    List<WritebackResult> seen = status(other, context(STRANGER, InodeId.ROOT, "covered"));
    assertThat(paths(seen)).containsExactly("public/file");
    assertThat(seen)
        .contains(WritebackResult.newBuilder().setUnreadableDirectory(name("private")).build());
    awaitUploaded();
    assertThat(paths(status(other, context(OWNER, InodeId.ROOT)))).isEmpty();
  }

  @Test
  void status_includes_own_journaled_data_that_has_no_mark() throws Exception {
    shut();
    long handle = mount.vfs.handles().createOpen(CALLER, InodeId.ROOT, name("open"), 0644).handle();
    mount.vfs.writes().write(handle, 0, ByteBuffer.allocate(9 << 20));
    assertThat(paths(status(mount, context(OWNER, InodeId.ROOT)))).containsExactly("open");
    assertThat(paths(status(other, context(OWNER, InodeId.ROOT)))).isEmpty();
    mount.vfs.handles().release(handle);
    awaitUploaded();
  }

  @Test
  void wait_ignores_files_that_are_written_after_it_began() throws Exception {
    shut();
    for (int i = 0; i < 40; i++) {
      write("f" + i, DATA);
    }
    FutureTask<List<WritebackResult>> wait = startWait(40);
    LocalMount first = mount;
    var firstStore = objects;
    segments = new LossySegments();
    mount = mounted(true);
    write("later", DATA);
    assertThat(wait.isDone()).isFalse();
    firstStore.heal();
    assertThat(wait.get()).isEmpty();
    assertThat(paths(status(other, context(OWNER, InodeId.ROOT)))).containsExactly("later");
    first.close();
    awaitUploaded();
  }

  private void resume() throws IOException {
    context(OWNER, InodeId.ROOT)
        .run(
            job ->
                new ResumeJob(other.vfs.trees(), job, ResumeAfterLoss.getDefaultInstance()).run());
  }

  @Test
  void resume_undoes_an_overwrite_whose_mount_died_before_the_close() throws Exception {
    mount.vfs.attributes().set(set(InodeId.ROOT).setMode(0777));
    mount
        .vfs
        .attributes()
        .set(set(InodeId.ROOT).setWriteback(InodeExtras.newBuilder().setWriteback(true)));
    List<InodeId> files = List.of(write("last.ckpt", DATA), write("train.log", DATA));
    awaitUploaded();
    for (InodeId file : files) {
      mount.vfs.handles().open(file, OpenMode.WRITE);
      DeleterScope.run(
          Deleter.newBuilder().setUid(OWNER).build(),
          () -> mount.vfs.attributes().set(set(file).setLength(0)));
    }
    crashBackTo(new LossySegments());

    resume();
    assertThat(read(other, other.namespace.fetchChild(InodeId.ROOT, name("last.ckpt"))))
        .isEqualTo(DATA);
    assertThat(other.namespace.fetchChild(InodeId.ROOT, name("train.log"))).isEqualTo(files.get(1));
  }

  @Test
  void a_loss_ends_the_wait_and_only_then_can_a_writer_discard() throws Exception {
    shut();
    InodeId file = write("shard", DATA);
    FutureTask<List<WritebackResult>> wait = startWait(1);
    assertThat(discard(OWNER, file).getErrno()).isEqualTo(ErrorCode.EBUSY.code());
    crashBackTo(new LossySegments());
    assertThat(paths(wait.get())).containsExactly("shard");
    assertThat(discard(STRANGER, file).getErrno()).isEqualTo(ErrorCode.EACCES.code());
    PendingFile discarded = discard(OWNER, file);
    assertThat(discarded.getErrno()).isZero();
    assertThat(discarded.getLength()).isEqualTo(DATA.length);
    assertThat(read(other, file)).isEmpty();
  }
}
