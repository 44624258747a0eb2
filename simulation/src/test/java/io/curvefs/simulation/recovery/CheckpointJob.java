package io.curvefs.simulation.recovery;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceMutator;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.JournalDisk;
import io.curvefs.simulation.Journals;
import io.curvefs.simulation.Machine;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedCluster;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import java.io.IOException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** A host whose job keeps replacing its checkpoint. It mounts again after any error. */
final class CheckpointJob extends Machine {
  private static final Duration OPERATION_MAX = Duration.ofSeconds(15);
  private static final Duration RESTART_DELAY = Duration.ofSeconds(5);

  private final SimulatedCluster cluster;
  private final @Nullable JournalDisk disk;
  private int replacements;

  CheckpointJob(SimulatedCluster cluster, String name) {
    super(cluster.simulation(), name);
    this.cluster = cluster;
    disk =
        Journals.areUsedBy(cluster.simulation().seed())
            ? new JournalDisk(cluster.simulation(), name)
            : null;
  }

  /** Returns how often the job has written a checkpoint and removed all other files. */
  int replacements() {
    return replacements;
  }

  @Override
  protected void boot(SimulatedProcess process) {
    try {
      SimulatedMount mount =
          SimulatedMount.connectAsEitherRelease(
              cluster, Scenario.FILE_SYSTEM, process, SimulatedMount.options(true, OPERATION_MAX));
      DataMount data = disk == null ? new DataMount(mount) : DataMount.withJournal(mount, disk);
      while (true) {
        replace(mount.namespace().mutator(), data, process.random().nextLong(Long.MAX_VALUE));
        replacements++;
        process.pause(process.simulation().between(Duration.ofSeconds(1), Duration.ofSeconds(8)));
      }
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      process.simulation().trace(() -> name() + " fails: " + e.getMessage());
      crash(RESTART_DELAY);
    }
  }

  private void replace(NamespaceMutator names, DataMount data, long number) throws IOException {
    ByteString temporary = ByteString.copyFromUtf8("temporary-" + number);
    ByteString checkpoint = ByteString.copyFromUtf8(Checkpoints.PREFIX + number);
    data.create(InodeId.ROOT, temporary, Checkpoints.content(number));
    names.rename(InodeId.ROOT, temporary, InodeId.ROOT, checkpoint);
    for (DirectoryEntry entry : Checkpoints.of(cluster).entries()) {
      if (!entry.getName().equals(checkpoint)) {
        names.unlink(InodeId.ROOT, entry.getName());
      }
    }
  }
}
