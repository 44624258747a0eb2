package io.curvefs.localcluster;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.mount.MountPointOperations;
import io.curvefs.client.mount.MountSupervisor;
import io.curvefs.client.process.ProcessExitWaiter;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;

/** Forcibly removes a mount that is no longer needed, whether its process is alive or dead. */
public final class ForcedUnmount {
  private static final Duration EXIT_TIMEOUT = Duration.ofSeconds(30);

  private ForcedUnmount() {}

  /**
   * Kills the mount's processes and detaches the mount. Unflushed writes may be lost. Idempotent.
   */
  public static void remove(Path root) throws IOException {
    if (MountTable.at(root).isEmpty()) {
      return;
    }
    Optional<ProcessHandle> process = Optional.empty();
    try {
      process = ProcessHandle.of(MountControlClient.containing(root).pid());
    } catch (IOException e) {
      // No process serves the mount.
    }
    process.flatMap(MountSupervisor::of).ifPresent(ProcessHandle::destroyForcibly);
    process.ifPresent(ProcessHandle::destroyForcibly);
    if (!MountPointOperations.detach(root)) {
      throw new IOException(root + " cannot be unmounted: run 'umount -l " + root + "'");
    }
    if (process.isPresent() && !ProcessExitWaiter.await(process.get(), EXIT_TIMEOUT)) {
      throw new IOException("process " + process.get().pid() + " cannot be killed");
    }
  }
}
