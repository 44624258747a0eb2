package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.testing.FakeKernel;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A host on an old kernel writes to a file through a mapping, and another host opens it. */
@Tag("extended")
class MappedWriterTest {
  private static final Duration LEASE = LeasePeriods.DEFAULT.metadata();

  /** A file of one byte, which the reader has cached under a lease before the writer maps it. */
  private static final class Hosts {
    final ScriptedCluster test;
    final SimulatedMount writer;
    final SimulatedMount reader;
    final DataMount readerData;
    final Vfs vfs;
    final InodeId file;
    final long handle;

    /** What the writer's kernel has queued, and sends only at a sync. */
    byte unmapped;

    Duration syncTime = Duration.ZERO;
    int syncs;

    Hosts(ScriptedCluster test) throws Exception {
      this.test = test;
      writer = test.mount(test.simulation.newProcess("writer", 0), true);
      reader = test.mount(test.simulation.newProcess("reader", 0), true);
      readerData = on(reader, () -> new DataMount(reader));
      FakeKernel kernel = new FakeKernel();
      kernel.onSyncPages = this::sync;
      vfs = on(writer, () -> new DataMount(writer, kernel)).vfs();
      file =
          on(reader, () -> readerData.create(InodeId.ROOT, ScriptedCluster.name("f"), new byte[1]));
      test.until("the reader gets a lease", this::isLeasedAfterRead);
      handle = on(writer, this::mapAndClose);
    }

    private long mapAndClose() throws IOException {
      long opened = vfs.handles().open(file, OpenMode.WRITE).handle();
      vfs.handles().allowMapping(opened);
      vfs.handles().registerIfMappable(opened);
      return opened;
    }

    private void sync() {
      syncs++;
      ByteBuffer queued = ByteBuffer.wrap(new byte[] {unmapped});
      writer.process().pause(syncTime);
      try {
        vfs.writes().writeFully(handle, 0, queued);
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }

    <T> T on(SimulatedMount mount, Callable<T> call) throws Exception {
      return test.await(test.start(mount.process(), call));
    }

    byte read() throws Exception {
      return on(reader, () -> readerData.read(file))[0];
    }

    Duration timeRead() throws Exception {
      long start = test.simulation.nanos();
      read();
      return Duration.ofNanos(test.simulation.nanos() - start);
    }

    boolean isLeasedAfterRead() throws Exception {
      read();
      return on(reader, () -> reader.namespace().leasedAttributes(file) != null);
    }

    void unmapAndRead(int value) throws Exception {
      unmapped = (byte) value;
      assertThat(read()).isEqualTo(unmapped);
    }

    void changeLeader() throws IOException {
      test.raft.depose(test.observer.meta().groupOf(file), Uncommitted.LOST);
    }
  }

  @Test
  void the_file_is_leased_again_only_after_its_release() {
    ScriptedCluster.run(
        1,
        test -> {
          Hosts hosts = new Hosts(test);
          for (int value = 1; value <= 3; value++) {
            hosts.unmapAndRead(value);
            test.pause(LEASE);
            assertThat(hosts.isLeasedAfterRead()).isFalse();
          }
          hosts.on(
              hosts.writer,
              () -> {
                hosts.vfs.handles().release(hosts.handle);
                return true;
              });
          test.until("the reader gets a lease", hosts::isLeasedAfterRead);
          assertThat(hosts.syncs).isEqualTo(6);
        });
  }

  @Test
  void a_new_leader_waits_for_a_writer_that_has_not_reached_it_yet() {
    ScriptedCluster.run(
        3,
        test -> {
          Hosts hosts = new Hosts(test);
          test.isolate(hosts.writer.process());
          hosts.changeLeader();
          test.simulation
              .driver()
              .after(Duration.ofSeconds(4))
              .execute(test.cluster.network()::heal);
          hosts.unmapAndRead(1);
        });
  }

  @Test
  void an_open_waits_for_one_flush_however_long_that_takes() {
    ScriptedCluster.run(
        1,
        test -> {
          Hosts hosts = new Hosts(test);
          hosts.syncTime = LEASE.multipliedBy(3);
          hosts.unmapAndRead(1);
          assertThat(hosts.syncs).isOne();
        });
  }

  @Test
  void opens_do_not_join_a_flush_that_has_begun_and_share_the_next() {
    ScriptedCluster.run(
        1,
        test -> {
          Hosts hosts = new Hosts(test);
          hosts.syncTime = Duration.ofSeconds(5);
          SimulatedProcess reader = hosts.reader.process();
          test.start(reader, () -> hosts.readerData.read(hosts.file));
          test.until("the first flush begins", () -> hosts.syncs == 1);
          for (int i = 0; i < 10; i++) {
            test.start(reader, () -> hosts.readerData.read(hosts.file));
          }
          hosts.unmapAndRead(1);
          assertThat(hosts.syncs).isEqualTo(2);
        });
  }

  @Test
  void a_silent_writer_delays_opens_once_and_registers_again_in_its_next_session() {
    ScriptedCluster.run(
        1,
        test -> {
          Hosts hosts = new Hosts(test);
          SessionId first = hosts.on(hosts.writer, hosts.writer.meta()::session);
          test.isolate(hosts.writer.process());
          assertThat(hosts.timeRead()).isBetween(LEASE.dividedBy(2), LEASE.plusSeconds(1));
          assertThat(hosts.timeRead()).isLessThan(Duration.ofSeconds(1));
          test.until("the writer's session ends", hosts::isLeasedAfterRead);

          test.cluster.network().heal();

          test.until("the writer registers", () -> !hosts.isLeasedAfterRead());
          test.pause(LEASE);
          assertThat(hosts.on(hosts.writer, hosts.writer.meta()::session)).isNotEqualTo(first);
          hosts.unmapAndRead(1);
        });
  }
}
