package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The time limits of saves that overwrite a file while its uploads fail. */
@Tag("extended")
class InPlaceSaveTest {
  private static final ByteString NAME = ScriptedCluster.name("last");
  private static final int BYTES = 70_000;

  private static final class Job {
    final InodeId file;
    final Vfs vfs;

    Job(ScriptedCluster test) throws Exception {
      file = test.create(InodeId.ROOT, "last", FileType.REGULAR);
      vfs =
          DataMount.withJournal(
                  test.mount(test.simulation.driver(), true),
                  new JournalDisk(test.simulation, "disk"))
              .vfs();
      vfs.attributes()
          .set(
              SetAttributes.newBuilder()
                  .setInode(InodeId.ROOT.value())
                  .setWriteback(InodeExtras.newBuilder().setWriteback(true)));
      test.cluster.bucket().setFaults(new SimulatedBucket.Faults(1, 0, 0, 0));
      save(BYTES);
    }

    long truncate() throws IOException {
      long handle =
          vfs.handles().open(vfs.paths().lookup(InodeId.ROOT, NAME).id(), OpenMode.WRITE).handle();
      vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(0));
      return handle;
    }

    void save(int length) throws IOException {
      long handle = truncate();
      vfs.writes().writeFully(handle, 0, ByteBuffer.allocate(length));
      vfs.writes().flushOnClose(handle);
      vfs.handles().release(handle);
    }
  }

  @Test
  void after_ten_minutes_without_a_complete_save_a_truncation_waits_for_the_upload() {
    ScriptedCluster.run(
        1,
        test -> {
          Job job = new Job(test);
          job.save(BYTES + 1);
          test.pause(Duration.ofMinutes(10));
          job.save(BYTES + 2);

          job.save(BYTES + 3); // the failure of that upload does not fail the save
          test.cluster.bucket().setFaults(new SimulatedBucket.Faults(0, 0, 0, 0));

          job.truncate();

          assertThat(new TrashClient(test.observer.meta()).named(InodeId.ROOT, NAME))
              .extracting(Inode::getLength)
              .containsExactly(BYTES + 3L);
        });
  }

  @Test
  void a_waiting_reader_fails_if_the_next_save_never_ends() {
    ScriptedCluster.run(
        1,
        test -> {
          Job job = new Job(test);
          Vfs reader = new DataMount(test.observer).vfs();
          CompletableFuture<OpenResult> open =
              test.start(
                  test.simulation.driver(), () -> reader.handles().open(job.file, OpenMode.READ));
          test.pause(Duration.ofSeconds(2));

          job.truncate();

          assertThatThrownBy(() -> test.await(open)).hasMessageContaining("has not closed it");
        });
  }
}
