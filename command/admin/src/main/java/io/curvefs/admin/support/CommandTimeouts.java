package io.curvefs.admin.support;

import java.time.Duration;

/** Timeouts for the requests that administrative commands send. */
public final class CommandTimeouts {
  /** Long enough for a leader election and for an unresponsive bucket. */
  public static final Duration LONG = Duration.ofSeconds(90);

  public static final Duration SHORT_TIMEOUT = Duration.ofSeconds(15);

  private CommandTimeouts() {}
}
