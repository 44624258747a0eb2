package io.curvefs.client.mount;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** Finds the supervisor of a mount, libexec/supervise-mount, from another process. */
public final class MountSupervisor {
  private MountSupervisor() {}

  /** Returns the supervisor of a worker, or empty if it has none or has exited. */
  public static Optional<ProcessHandle> of(ProcessHandle worker) {
    return worker.parent().filter(MountSupervisor::isSupervisor);
  }

  private static boolean isSupervisor(ProcessHandle process) {
    try {
      Path commandLine = Path.of("/proc", Long.toString(process.pid()), "cmdline");
      return Files.readString(commandLine, StandardCharsets.ISO_8859_1)
          .contains("/libexec/supervise-mount\0");
    } catch (IOException e) {
      return false; // it has exited
    }
  }
}
