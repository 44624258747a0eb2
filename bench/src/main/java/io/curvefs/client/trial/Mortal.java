package io.curvefs.client.trial;

import io.curvefs.fault.DeathWish;
import java.io.IOException;

/** A process that the crash test kills and restarts. A single thread does both. */
interface Mortal {
  /** Returns the human-readable name. */
  String name();

  /** Returns the file that arms crash points in the process. */
  DeathWish wish();

  boolean isAlive();

  /** Sends SIGKILL unless the process has already exited. */
  void die() throws IOException;

  /** Restarts the process and returns once it is serving. */
  void live() throws IOException;
}
