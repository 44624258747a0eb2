package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.ScriptedHosts.filled;
import static io.curvefs.simulation.pagecache.ScriptedHosts.writeAndSync;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.primitives.Bytes;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.pagecache.ScriptedHosts.Host;
import io.curvefs.simulation.pagecache.ScriptedHosts.Storage;
import io.curvefs.slice.ChunkLayout;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Another host's record comes before appends that this host reads at their provisional offsets. */
@Tag("extended")
class MovedAppendsTest {
  private static final Duration STEP = Duration.ofMillis(500);

  /** So far into the file that the response to an open does not include the extents. */
  private static final long OFFSET = 40L * ChunkLayout.CHUNK_BYTES;

  private final byte[] start = filled(1, 4096);
  private final byte[] first = filled(2, 80 << 10);
  private final byte[] second = filled(3, 100);
  private final byte[] foreign = filled(4, 10);

  /** With write-back, the mount learns of the commit from a stat, because the response is late. */
  @ParameterizedTest
  @EnumSource(names = {"BUCKET", "WRITE_BACK"})
  void a_read_during_which_the_first_append_moves_does_not_cover_it_with_the_second(
      Storage storage) {
    ScriptedHosts.run(
        hosts -> {
          Descriptor other = hosts.add().open(hosts.file, Flags.O_WRONLY_APPEND);
          other.ftruncate(OFFSET);
          writeAndSync(other, 0, start);
          Host host = hosts.add(storage);
          SimulatedProcess process = host.mount().process();
          hosts.settle();
          CompletableFuture<Void> extentsArrive = new CompletableFuture<>();
          host.mount()
              .traffic()
              .holdResponses(
                  request ->
                      request instanceof ReadRequest read && read.getGetChunks().getFirst() > 0,
                  extentsArrive);
          Descriptor log = host.open(hosts.file, Flags.O_RDWR_APPEND);
          CompletableFuture<Void> uploads = hosts.cluster.bucket().stallPutsOf(process);
          log.pwrite(0, first);
          process.spawn(hosts.dataOf(host)::flush);
          hosts.cluster.pause(
              STEP.multipliedBy(3)); // the mount waits for a further part of the write
          log.pwrite(0, second);

          CompletableFuture<byte[]> read =
              hosts.cluster.start(
                  process,
                  () ->
                      host.kernel()
                          .requests()
                          .read(hosts.file, log.handle, OFFSET, 128 << 10, false));
          hosts.cluster.pause(STEP);
          process.spawn(() -> writeAndSync(other, 0, foreign));
          hosts.cluster.pause(STEP);
          if (storage == Storage.WRITE_BACK) {
            host.mount()
                .traffic()
                .holdResponses(
                    request -> request instanceof MutateRequest mutate && mutate.hasCommit(),
                    process.completeOnTimeout(
                        new CompletableFuture<>(), true, Duration.ofSeconds(20)));
          }
          uploads.complete(null);
          hosts.cluster.pause(STEP);
          process.spawn(() -> hosts.statAtLeader(host));
          hosts.cluster.pause(STEP);
          assertThat(read).isNotDone();
          extentsArrive.complete(null);

          assertThat(hosts.cluster.await(read))
              .isIn(
                  Bytes.concat(start, first, second), Bytes.concat(start, foreign, first, second));
        });
  }
}
