package io.curvefs.cli.mount;

import io.curvefs.client.mount.MountProcess;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A worker's side of libexec/mount-for-command, which mounts for the lifetime of a command. */
final class CommandLifetime {
  private static final Logger log = LoggerFactory.getLogger(CommandLifetime.class);

  /** Every worker inherits this pipe. It reaches its end when the command has exited. */
  private static final String PIPE = "/proc/self/fd/6";

  private CommandLifetime() {}

  static boolean appliesToThisProcess() {
    return "1".equals(System.getenv("CURVEFS_FOR_COMMAND"));
  }

  /** Serves until the command exits or the mount is unmounted, and returns the exit status. */
  static int serve(MountProcess mount) throws InterruptedException {
    Thread watcher = new Thread(() -> exitAfterCommand(mount), "command-watch");
    watcher.setDaemon(true);
    watcher.start();
    mount.serve();
    return exitStatus(mount);
  }

  private static void exitAfterCommand(MountProcess mount) {
    try (InputStream pipe = new FileInputStream(PIPE)) {
      pipe.transferTo(OutputStream.nullOutputStream());
      log.info("the command has exited; unmounting");
      mount.unmountAndClose();
    } catch (IOException | InterruptedException | RuntimeException e) {
      log.error("the mount did not shut down cleanly", e);
    }
    System.exit(exitStatus(mount)); // the command's children may still have files open
  }

  private static int exitStatus(MountProcess mount) {
    return mount.hasSavedAll() ? 0 : 1;
  }
}
