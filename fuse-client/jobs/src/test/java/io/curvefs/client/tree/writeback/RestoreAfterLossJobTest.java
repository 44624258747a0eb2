package io.curvefs.client.tree.writeback;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.id.InodeId;
import io.curvefs.proto.RemovedEntry;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.TreeStatus;
import io.curvefs.proto.WritebackResult;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** {@code curvefs writeback restore} on a file system whose trash is off. */
@Tag("extended")
@Timeout(120)
class RestoreAfterLossJobTest extends LostFileFixture {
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
    assertThat(run(OWNER, job -> new UploadsJob(mount.vfs.trees(), job).discard(true)))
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
    for (String name : List.of("metrics.db-journal", "save.lock", "step-1-unfinished")) {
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
