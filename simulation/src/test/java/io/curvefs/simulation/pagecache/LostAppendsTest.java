package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.filled;
import static io.curvefs.simulation.pagecache.ScriptedHosts.writeAndSync;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.simulation.pagecache.ScriptedHosts.Host;
import io.curvefs.simulation.pagecache.ScriptedHosts.Storage;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The kernel's length still includes the lost appends of a file that is closed. */
@Tag("extended")
class LostAppendsTest {
  private static final int KEPT = 5;

  @ParameterizedTest
  @CsvSource({"WRITE_BACK,false", "WRITE_BACK,true", "BUCKET,false"})
  void a_new_reader_gets_no_zeros_although_the_kernel_has_accepted_no_length_since(
      Storage storage, boolean discardsReply) {
    ScriptedHosts.run(
        storage,
        false,
        hosts -> {
          Host host = hosts.add();
          loseAppend(hosts, host);
          if (discardsReply) {
            assertThat(host.kernel().requests().getattr(hosts.file)).isEqualTo(KEPT);
          }

          Descriptor reader = openWithoutGetattr(hosts, host);

          assertThat(readWhileInvalidated(hosts, host, reader)).isEqualTo(filled(1, KEPT));
        });
  }

  /** Closes the log during a long partition, in which another host continues it. */
  private static void loseAppend(ScriptedHosts hosts, Host host) throws Exception {
    Descriptor log = host.open(hosts.file, Flags.O_WRONLY_APPEND);
    writeAndSync(log, 0, filled(1, KEPT - 1));
    hosts.cluster.pause(Duration.ofMinutes(1));
    log.pwrite(0, filled(2, 10));
    hosts.cluster.isolate(host.mount().process());
    assertThatIOException().isThrownBy(log::close);
    hosts.cluster.pause(Duration.ofMinutes(1));
    try (Descriptor other = hosts.add().open(hosts.file, Flags.O_WRONLY_APPEND)) {
      other.pwrite(0, filled(1, 1));
    }
    hosts.cluster.heal();
    hosts.cluster.pause(Duration.ofMinutes(1));
  }

  /** Ends an open whose permission check is long past, as after a wait for an upload. */
  private static Descriptor openWithoutGetattr(ScriptedHosts hosts, Host host) throws IOException {
    SimulatedKernel kernel = host.kernel();
    KernelRequests.Opened opened = kernel.requests().open(hosts.file, Flags.O_RDONLY, 0);
    return new Descriptor(
        kernel,
        kernel.inode(hosts.file),
        Flags.O_RDONLY,
        opened.handle(),
        opened.reply().isDirect());
  }

  /** Linux ignores the length in any reply that an invalidation overlaps. */
  private static byte[] readWhileInvalidated(ScriptedHosts hosts, Host host, Descriptor reader)
      throws Exception {
    CompletableFuture<byte[]> read =
        hosts.cluster.start(host.mount().process(), () -> reader.pread(0, PAGE));
    while (!read.isDone()) {
      host.kernel().invalidateAttributes(hosts.file.value());
      hosts.cluster.pause(Duration.ofNanos(10_000));
    }
    return hosts.cluster.await(read);
  }
}
