package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.filled;
import static io.curvefs.simulation.pagecache.ScriptedHosts.writeAndSync;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.simulation.SimulatedBucket;
import io.curvefs.simulation.pagecache.ScriptedHosts.Host;
import io.curvefs.simulation.pagecache.ScriptedHosts.Storage;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A write has filled one page, and waits for another. A second host's change drops the filled page,
 * and a program fetches it again before the kernel has sent the write.
 */
class DroppedWrittenPageTest {
  /** Too large to be sent in a commit, so a read waits for the bucket. */
  private static final int PAGES = 80;

  @ParameterizedTest
  @CsvSource({"false, false", "true, false", "true, true"})
  void a_write_that_waits_for_a_read_keeps_its_first_page(boolean isPageDirty, boolean isOld) {
    ScriptedHosts.run(
        Storage.BUCKET,
        isOld,
        hosts -> {
          Descriptor there = hosts.fill(hosts.add(), PAGES);
          Host host = hosts.add();
          Descriptor here = host.open(hosts.file, Flags.O_RDWR);
          Descriptor.Mapping mapping = here.mmap();
          hosts.settle();
          hosts.cluster.bucket().setFaults(new SimulatedBucket.Faults(0, 1, 0, 0));
          var unused = hosts.cluster.start(host.mount().process(), () -> here.pread(PAGE, 1));
          hosts.cluster.pause(Duration.ofMillis(1));
          CompletableFuture<Boolean> write = startWrite(hosts, host, here, 0, 2 * PAGE);
          hosts.cluster.bucket().setFaults(SimulatedBucket.Faults.NONE);

          writeAndSync(there, 0, filled(3, PAGE));
          assertThat(mapping.load(0, PAGE)).isEqualTo(filled(3, PAGE));
          if (isPageDirty) {
            mapping.store(0, filled(2, 1));
          }
          assertThat(write).isNotDone();
          hosts.cluster.await(write);

          assertThat(here.pread(0, 2 * PAGE)).isEqualTo(filled(2, 2 * PAGE));
          here.fsync();
          assertThat(there.pread(0, 2 * PAGE)).isEqualTo(filled(2, 2 * PAGE));
        });
  }

  @ParameterizedTest
  @ValueSource(ints = {PAGE / 2, PAGE})
  void a_write_that_waits_for_a_write_back_keeps_its_last_page(int bytes) {
    int last = PAGES * PAGE;
    ScriptedHosts.run(
        hosts -> {
          Descriptor there = hosts.fill(hosts.add(), PAGES + 1);
          Host host = hosts.add();
          Descriptor here = host.open(hosts.file, Flags.O_RDWR);
          Descriptor.Mapping mapping = here.mmap();
          mapping.load(0, last + PAGE);
          host.open(hosts.file, Flags.O_RDWR).close(); // a write-back now waits for its upload
          hosts.settle();
          mapping.store(0, filled(4, last));
          CompletableFuture<Void> uploads =
              hosts.cluster.bucket().stallPutsOf(host.mount().process());
          host.kernel().inode(hosts.file).startWriteBack();
          CompletableFuture<Boolean> write =
              startWrite(hosts, host, here, last - PAGE, PAGE + bytes);

          writeAndSync(there, last, filled(3, PAGE));
          assertThat(mapping.load(last, PAGE)).isEqualTo(filled(3, PAGE));
          mapping.store(last, filled(2, 1));
          assertThat(write).isNotDone();
          uploads.complete(null);
          hosts.cluster.await(write);

          assertThat(here.pread(last, bytes)).isEqualTo(filled(2, bytes));
          here.fsync();
          assertThat(there.pread(last, bytes)).isEqualTo(filled(2, bytes));
        });
  }

  /** Starts to write twos, and returns once the kernel has filled the pages that it can. */
  private static CompletableFuture<Boolean> startWrite(
      ScriptedHosts hosts, Host host, Descriptor file, int offset, int bytes) {
    CompletableFuture<Boolean> write =
        hosts.cluster.start(
            host.mount().process(),
            () -> {
              file.pwrite(offset, filled(2, bytes));
              return true;
            });
    hosts.cluster.pause(Duration.ofMillis(40));
    return write;
  }

  @Test
  void a_writer_keeps_its_pages_while_none_are_dropped() {
    ScriptedHosts.run(
        hosts -> {
          Descriptor there = hosts.fill(hosts.add(), 4);
          Host host = hosts.add();
          Descriptor here = host.open(hosts.file, Flags.O_RDWR);
          hosts.settle();
          here.pread(0, 4 * PAGE);
          assertThat(readsAfterWrite(host, here)).isZero();

          writeAndSync(there, 0, filled(3, PAGE));
          here.pread(0, 4 * PAGE);
          assertThat(readsAfterWrite(host, here)).isPositive();
          assertThat(readsAfterWrite(host, here)).isZero();
        });
  }

  private static long readsAfterWrite(Host host, Descriptor file) throws IOException {
    long before = host.kernelReads();
    file.pwrite(0, filled(2, 3 * PAGE));
    file.pread(0, 4 * PAGE);
    return host.kernelReads() - before;
  }
}
