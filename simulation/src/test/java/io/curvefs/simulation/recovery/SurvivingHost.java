package io.curvefs.simulation.recovery;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.Machine;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedCluster;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * A host that stays mounted for as long as it can. It creates directories and files, and keeps
 * using the numbers of earlier ones, as a kernel does for a working directory.
 */
final class SurvivingHost extends Machine {
  private static final Duration OPERATION_MAX = Duration.ofSeconds(15);
  private static final Duration RESTART_DELAY = Duration.ofSeconds(5);

  private final SimulatedCluster cluster;
  private final InodeIdentities identities;

  /** Kept across mounts, like the numbers in a journal or a file handle. */
  private final List<InodeId> held = new ArrayList<>();

  private int rounds;

  /**
   * @param cluster supplies the addresses, which later clusters must also have
   */
  SurvivingHost(SimulatedCluster cluster, String name, InodeIdentities identities) {
    super(cluster.simulation(), name);
    this.cluster = cluster;
    this.identities = identities;
  }

  /** Returns how often the host has created a directory with a file. */
  int rounds() {
    return rounds;
  }

  @Override
  protected void boot(SimulatedProcess process) {
    try {
      NamespaceClient namespace =
          SimulatedMount.connectAsEitherRelease(
                  cluster,
                  Scenario.FILE_SYSTEM,
                  process,
                  SimulatedMount.options(true, OPERATION_MAX))
              .namespace();
      while (true) {
        work(namespace, process);
        process.pause(process.simulation().between(Duration.ofSeconds(1), Duration.ofSeconds(8)));
      }
    } catch (ErrorCodeException e) {
      SplitChecker.requireNoWrongGroup(e);
      process.simulation().trace(() -> name() + " must mount again: " + e.getMessage());
      crash(RESTART_DELAY);
    }
  }

  private void work(NamespaceClient namespace, SimulatedProcess process) throws ErrorCodeException {
    try {
      create(namespace, create(namespace, InodeId.ROOT, FileType.DIRECTORY), FileType.REGULAR);
      rounds++;
      InodeId earlier = held.get(process.random().nextInt(held.size()));
      identities.check(namespace.freshAttributes(earlier));
    } catch (ErrorCodeException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (e.errorCode() == ErrorCode.NO_SUCH_FILE_SYSTEM) {
        throw e;
      }
      process.simulation().trace(() -> name() + " fails: " + e.getMessage());
    }
  }

  private InodeId create(NamespaceClient namespace, InodeId parent, FileType type)
      throws ErrorCodeException {
    int owner = identities.newOwner();
    Attributes created =
        namespace
            .mutator()
            .create(
                Create.newBuilder()
                    .setParent(parent.value())
                    .setName(ByteString.copyFromUtf8("entry-" + owner))
                    .setType(type)
                    .setMode(0700)
                    .setUid(owner));
    identities.check(created);
    held.add(created.id());
    return created.id();
  }
}
