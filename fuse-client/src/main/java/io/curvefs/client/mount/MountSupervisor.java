package io.curvefs.client.mount;

import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.ProcFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Finds and controls the supervisor of a mount, libexec/supervise-mount, from another process. */
public final class MountSupervisor {
  private static final long POLL_MILLIS = 20;

  private MountSupervisor() {}

  /** Returns the supervisor of a worker, or empty if it has none or has exited. */
  public static Optional<ProcessHandle> of(ProcessHandle worker) {
    return worker.parent().filter(MountSupervisor::isSupervisor);
  }

  /** Returns the process that lives as long as a worker's mount: its supervisor, or else itself. */
  public static ProcessHandle orSelf(ProcessHandle worker) {
    return of(worker).orElse(worker);
  }

  public static boolean isSupervisor(ProcessHandle process) {
    Path commandLine = Path.of("/proc", Long.toString(process.pid()), "cmdline");
    return ProcFiles.read(commandLine).contains("/libexec/supervise-mount\0");
  }

  /**
   * What a mount is to be upgraded to.
   *
   * @param launcher the new version's mount.curvefs
   * @param build the directory of its jars
   * @param options mount options, separated by commas
   * @param replacesOptions whether they replace the current options instead of adding to them
   */
  public record UpgradeRequest(
      String launcher, String build, String options, boolean replacesOptions) {}

  /**
   * Has the supervisor of a mount replace its worker, and waits for the result.
   *
   * @return the process id of the new worker
   * @throws IOException with the reason if the previous version continues
   */
  public static long upgrade(
      MountControlClient mount, UpgradeRequest request, Consumer<String> warnings)
      throws IOException, InterruptedException {
    long worker = mount.pid();
    ProcessHandle supervisor =
        ProcessHandle.of(worker)
            .flatMap(MountSupervisor::of)
            .orElseThrow(
                () ->
                    new IOException(
                        mount.root()
                            + " has no supervisor that is visible from here: if it was mounted with"
                            + " norestart, unmount it and mount it again"));
    Path pipe = Path.of("/proc/" + worker + "/fd/" + SupervisorLink.MESSAGES);
    if (!Files.getOwner(Path.of("/proc/" + worker)).equals(Files.getOwner(Path.of("/proc/self")))) {
      throw new IOException("only the user who mounted " + mount.root() + " can upgrade it");
    }
    String fields =
        String.join(
            "\0",
            request.launcher(),
            request.build(),
            Boolean.toString(request.replacesOptions()),
            request.options(),
            "");
    try (MemoryFile file = MemoryFile.create("curvefs-upgrade")) {
      Files.write(file.path(), FileNameCodec.bytes(fields));
      Files.write(pipe, SupervisorLink.encode("upgrade " + file.path()), StandardOpenOption.WRITE);
      return awaitReply(file, supervisor, worker, warnings);
    }
  }

  /** The supervisor appends lines to the request: warnings, and then the result. */
  private static long awaitReply(
      MemoryFile file, ProcessHandle supervisor, long worker, Consumer<String> warnings)
      throws IOException, InterruptedException {
    int seen = 0;
    while (true) {
      boolean isPending = isSupervisor(supervisor);
      boolean wasReplaced = ProcessHandle.of(worker).isEmpty();
      String text = FileNameCodec.of(Files.readAllBytes(file.path()));
      int start = text.lastIndexOf('\0') + 1;
      List<String> lines =
          text.substring(start, Math.max(start, text.lastIndexOf('\n') + 1)).lines().toList();
      for (String line : lines.subList(seen, lines.size())) {
        String detail = line.substring(line.indexOf(' ') + 1);
        if (line.startsWith("upgraded ")) {
          return Long.parseLong(detail);
        } else if (line.startsWith("failed ")) {
          throw new IOException("the upgrade failed, and the mount continues as before: " + detail);
        } else if (line.startsWith("warning ")) {
          warnings.accept(detail);
        }
      }
      seen = lines.size();
      if (!isPending) {
        throw new IOException("the mount ended during the upgrade: see its log");
      }
      if (wasReplaced && lines.isEmpty()) {
        throw new IOException("the mount's worker was replaced meanwhile: try again");
      }
      TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
    }
  }
}
