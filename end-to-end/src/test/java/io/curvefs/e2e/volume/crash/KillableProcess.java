package io.curvefs.e2e.volume.crash;

import io.curvefs.runtime.fault.CrashPointFile;
import java.io.IOException;

/** A process that the crash test kills and restarts. A single thread does both. */
interface KillableProcess {
  String name();

  /** Returns the file that arms crash points in the process. */
  CrashPointFile wish();

  boolean isAlive();

  /** Sends SIGKILL unless the process has already exited. */
  void kill() throws IOException;

  /** Restarts the process and returns once it is serving. */
  void restart() throws IOException;
}
