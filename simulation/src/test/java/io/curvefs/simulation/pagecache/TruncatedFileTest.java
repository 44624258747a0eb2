package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.ScriptedCluster;
import io.curvefs.simulation.SimulatedMount;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * After another host's truncation, an open lowers the kernel's length with a truncation of its own.
 * While that is in progress, the kernel pads short reads with zeros.
 */
class TruncatedFileTest {
  private final Queue<Duration> requestDelays = new ArrayDeque<>();
  private SimulatedKernel kernel;
  private Vfs vfs;

  @ParameterizedTest
  @ValueSource(ints = {0, 5})
  void a_new_reader_gets_no_zeros_however_long_the_length_takes_to_be_lowered(int seconds) {
    ScriptedCluster.run(
        1,
        cluster -> {
          InodeId file = cluster.create(InodeId.ROOT, "file", FileType.REGULAR);
          // Without leases, no notice lowers the length before the open.
          SimulatedMount here = cluster.mount(cluster.simulation.driver(), false);
          kernel = new SimulatedKernel(here.process(), false, this::receiveRequest);
          vfs = new DataMount(here, kernel).vfs();
          SimulatedMount there = cluster.mount(cluster.simulation.driver(), true);
          Vfs otherVfs = new DataMount(there).vfs();
          Descriptor writer =
              new SimulatedKernel(there.process(), false, () -> otherVfs)
                  .open(file, Flags.O_RDWR, false);
          writer.pwrite(0, new byte[PAGE]);
          writer.fsync();
          kernel.open(file, Flags.O_RDONLY, false).pread(0, 1);
          writer.ftruncate(100);
          kernel.fetchAttributes(file, () -> kernel.requests().getattr(file));
          kernel.raiseLength(file, PAGE); // the late notification of a slow, earlier open

          requestDelays.addAll(List.of(Duration.ZERO, Duration.ofSeconds(seconds)));
          Descriptor reader = kernel.open(file, Flags.O_RDONLY, true);

          assertThat(reader.sendfile(0, PAGE)).hasSize(100);
          assertThat(reader.isDirect).as("bypasses the page cache").isEqualTo(seconds > 0);
        });
  }

  @Test
  void an_open_does_not_rely_on_a_reset_from_before_a_further_truncation() {
    ScriptedCluster.run(
        1,
        cluster -> {
          InodeId file = cluster.create(InodeId.ROOT, "file", FileType.REGULAR);
          SimulatedMount here = cluster.mount(cluster.simulation.driver(), false);
          kernel = new SimulatedKernel(here.process(), false, this::receiveRequest);
          vfs = new DataMount(here, kernel).vfs();
          SimulatedMount there = cluster.mount(cluster.simulation.driver(), true);
          Vfs otherVfs = new DataMount(there).vfs();
          Descriptor writer =
              new SimulatedKernel(there.process(), false, () -> otherVfs)
                  .open(file, Flags.O_RDWR, false);
          writer.pwrite(0, new byte[2 * PAGE]);
          writer.fsync();
          Descriptor slow = kernel.open(file, Flags.O_RDONLY, false);
          requestDelays.add(Duration.ofMillis(1700)); // its page lock holds up the first reset
          cluster.start(here.process(), () -> slow.pread(PAGE, 1));
          cluster.pause(Duration.ofMillis(100));
          writer.ftruncate(PAGE);
          cluster.start(here.process(), () -> kernel.open(file, Flags.O_RDONLY, true));
          cluster.pause(Duration.ofMillis(100));
          writer.ftruncate(100);

          Descriptor reader = kernel.open(file, Flags.O_RDONLY, true);

          assertThat(reader.isDirect).isFalse();
          assertThat(kernel.inode(file).length()).isEqualTo(100);
        });
  }

  /** A reset has the file open for writing, so one that overlaps an execve(2) causes ETXTBSY. */
  @Test
  void an_open_that_has_waited_for_a_reset_starts_no_other() {
    ScriptedHosts.run(
        hosts -> {
          Descriptor writer = hosts.fill(hosts.add(), 4);
          ScriptedHosts.Host host = hosts.add();
          hosts.openAndRead(host, hosts.file).close();
          hosts.cluster.pause(Duration.ofMinutes(1));
          writer.ftruncate(100);
          List<CompletableFuture<Descriptor>> opens = new ArrayList<>();
          for (int i = 0; i < 300; i++) {
            opens.add(
                hosts.cluster.start(
                    host.mount().process(), () -> host.open(hosts.file, Flags.O_RDONLY)));
            hosts.cluster.pause(Duration.ofNanos(20_000));
          }
          for (CompletableFuture<Descriptor> open : opens) {
            assertThat(hosts.cluster.await(open).sendfile(0, PAGE)).hasSize(100);
          }
          assertThat(hosts.cluster.simulation.counters()).containsEntry("kernel.length-reset", 1L);
        });
  }

  @Test
  void a_reader_of_a_partly_committed_file_causes_no_reset() {
    ScriptedHosts.run(
        hosts -> {
          ScriptedHosts.Host host = hosts.add();
          Descriptor writer = host.open(hosts.file, Flags.O_RDWR);
          writer.pwrite(0, new byte[20 * PAGE]);
          CompletableFuture<Void> first =
              hosts.cluster.bucket().stallPutsOf(host.mount().process());
          hosts.cluster.start(
              host.mount().process(),
              () -> {
                host.kernel().requests().fsync(writer.handle); // as a flush in the background
                return true;
              });
          hosts.cluster.pause(Duration.ofSeconds(1));
          writer.pwrite(20 * PAGE, new byte[20 * PAGE]);
          first.complete(null);
          hosts.cluster.pause(Duration.ofSeconds(1));
          assertThat(host.mount().namespace().freshAttributes(hosts.file).length())
              .isEqualTo(20 * PAGE);
          CompletableFuture<Void> uploads =
              hosts.cluster.bucket().stallPutsOf(host.mount().process());
          CompletableFuture<Boolean> synced =
              hosts.cluster.start(
                  host.mount().process(),
                  () -> {
                    writer.fsync(); // holds the inode's lock, which a reset needs
                    return true;
                  });
          hosts.cluster.pause(Duration.ofMillis(100));
          long begun = hosts.cluster.simulation.nanos();

          Descriptor reader = host.open(hosts.file, Flags.O_RDONLY);

          assertThat(Duration.ofNanos(hosts.cluster.simulation.nanos() - begun))
              .isLessThan(Duration.ofMillis(500));
          assertThat(reader.isDirect).isFalse();
          uploads.complete(null);
          hosts.cluster.await(synced);
        });
  }

  @Test
  void an_open_that_the_kernel_has_not_received_proves_no_drop_of_pages() {
    ScriptedCluster.run(
        1,
        cluster -> {
          InodeId file = cluster.create(InodeId.ROOT, "file", FileType.REGULAR);
          SimulatedMount here = cluster.mount(cluster.simulation.driver(), true);
          kernel = new SimulatedKernel(here.process(), false, this::receiveRequest);
          vfs = new DataMount(here, kernel).vfs();
          SimulatedMount there = cluster.mount(cluster.simulation.driver(), true);
          Vfs otherVfs = new DataMount(there).vfs();
          Descriptor other =
              new SimulatedKernel(there.process(), false, () -> otherVfs)
                  .open(file, Flags.O_RDWR, false);
          other.pwrite(0, new byte[] {1});
          other.fsync();
          try (Descriptor first = kernel.open(file, Flags.O_RDONLY, true)) {
            assertThat(first.pread(0, 1)).containsExactly(1);
          }
          cluster.pause(Duration.ofMinutes(1)); // the watch ends
          other.pwrite(0, new byte[] {2});
          other.fsync();

          long handle = kernel.requests().open(file, Flags.O_RDONLY, 0).handle();
          vfs.handles().onUndelivered(handle);
          vfs.handles().release(handle);

          assertThat(kernel.open(file, Flags.O_RDONLY, true).pread(0, 1)).containsExactly(2);
        });
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_new_reader_gets_no_zeros_beside_a_writer_on_its_host(boolean isOld) {
    ScriptedCluster.run(
        1,
        cluster -> {
          InodeId file = cluster.create(InodeId.ROOT, "file", FileType.REGULAR);
          SimulatedMount here = cluster.mount(cluster.simulation.driver(), false);
          kernel = new SimulatedKernel(here.process(), isOld, this::receiveRequest);
          vfs = new DataMount(here, kernel).vfs();
          SimulatedMount there = cluster.mount(cluster.simulation.driver(), true);
          Vfs otherVfs = new DataMount(there).vfs();
          Descriptor other =
              new SimulatedKernel(there.process(), isOld, () -> otherVfs)
                  .open(file, Flags.O_RDWR, false);
          other.pwrite(0, new byte[PAGE]);
          other.fsync();
          Descriptor writer = kernel.open(file, Flags.O_RDWR, false);
          writer.pread(0, 1);
          other.ftruncate(100);

          Descriptor reader = kernel.open(file, Flags.O_RDONLY, true);

          // A short read would not lower a greater length if it overlapped one of the writer's.
          assertThat(kernel.inode(file).length()).isEqualTo(100);
          assertThat(reader.sendfile(0, PAGE)).hasSize(100);
          assertThat(reader.isDirect).isFalse();
        });
  }

  private Vfs receiveRequest() {
    Duration delay = requestDelays.poll();
    if (delay != null && !delay.isZero()) {
      kernel.process.pause(delay);
    }
    return vfs;
  }
}
