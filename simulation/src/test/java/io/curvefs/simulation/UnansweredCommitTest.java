package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.pagecache.Kernel;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.time.Duration;
import java.util.Arrays;
import org.junit.jupiter.api.Test;

/** A write-back mount has not learned that a block is committed, when a reader asks for a copy. */
class UnansweredCommitTest {
  private static final int BYTES = 70_000;

  @Test
  void the_shared_cache_does_not_bring_back_a_block_that_another_host_has_overwritten() {
    ScriptedCluster.run(
        1,
        test -> {
          InodeId file = test.create(InodeId.ROOT, "file", FileType.REGULAR);
          SimulatedSharedCache cache = new SimulatedSharedCache(test.simulation, 1, () -> false);
          cache.keepValues();
          DataMount other =
              new DataMount(test.observer, Kernel.NONE, cache.open(test.simulation.driver()));
          SimulatedProcess host = test.simulation.newProcess("writer");
          SimulatedMount mount = test.mount(host, false);
          JournalDisk disk = new JournalDisk(test.simulation, "disk", 1, 2 << 20);
          disk.congestUplink(Duration.ofHours(1));
          DataMount writer =
              test.await(
                  test.start(
                      host,
                      () -> DataMount.withJournal(mount, Kernel.NONE, cache.open(host), disk)));
          String server = test.cluster.servers().get(0).name();
          byte[] newer = DataMount.content(2, BYTES);
          write(test, host, writer, file, 0);
          test.await(
              test.after(
                  Step.APPLIED,
                  entry ->
                      entry.getMutation().getEffectsList().stream()
                          .anyMatch(Effect::hasCommitExtents),
                  () -> test.cluster.network().block(server, host.name())));
          test.pause(Duration.ofMillis(100));
          test.cluster.network().heal();
          other.overwrite(file, 0, newer);
          write(test, host, writer, file, BYTES);

          byte[] read = other.read(file);

          assertThat(Arrays.mismatch(read, newer)).isEqualTo(BYTES);
          assertThat(test.simulation.counters()).containsKey("shared-cache.block-read");
        });
  }

  private static void write(
      ScriptedCluster test, SimulatedProcess host, DataMount writer, InodeId file, long offset)
      throws Exception {
    test.await(
        test.start(
            host,
            () -> {
              writer.overwrite(file, offset, DataMount.content(1, BYTES));
              return true;
            }));
  }
}
