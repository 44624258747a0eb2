package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.testing.FakeKernel;
import io.curvefs.client.vfs.FileRequests;
import io.curvefs.client.vfs.FileRequests.Io;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import org.junit.jupiter.api.Test;

/** The kernel has lost a page that a write has changed, and reads it before it sends the write. */
class OvertakenWriteTest {
  private static final int O_RDWR = 2;
  private static final int PAGE = 4096;

  /** Too large to be sent in a commit, so a read waits for the bucket. */
  private static final int BYTES = 80 * PAGE;

  @Test
  void a_slow_read_returns_the_write_that_it_has_overtaken() {
    ScriptedCluster.run(
        1,
        test -> {
          InodeId file =
              new DataMount(test.observer)
                  .create(
                      InodeId.ROOT, ByteString.copyFromUtf8("file"), DataMount.content(1, BYTES));
          Vfs vfs = new DataMount(test.observer, new FakeKernel()).vfs();
          FileRequests requests = vfs.requests();
          OpenResult opened = requests.open(file, O_RDWR, 1);
          requests.finishOpen(opened, O_RDWR);
          ByteBuffer page = ByteBuffer.allocate(PAGE);
          test.bucket().setFaults(new SimulatedBucket.Faults(0, 1, 0, 0));
          var read =
              test.start(
                  test.simulation.driver(),
                  () -> {
                    requests.read(new Io(2, file, opened.handle(), 0, O_RDWR, true), page);
                    return true;
                  });
          test.pause(Duration.ofMillis(8));

          requests.write(
              new Io(1, file, opened.handle(), 7, O_RDWR, true),
              ByteBuffer.wrap(new byte[] {1, 2, 3}));

          vfs.writes().flush(opened.handle());
          assertThat(read).isNotDone();

          test.await(read);
          byte[] expected = Arrays.copyOf(DataMount.content(1, BYTES), PAGE);
          System.arraycopy(new byte[] {1, 2, 3}, 0, expected, 7, 3);
          assertThat(page.array()).isEqualTo(expected);
        });
  }
}
