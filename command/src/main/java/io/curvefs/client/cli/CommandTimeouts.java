package io.curvefs.client.cli;

import java.time.Duration;

/** Timeouts for the requests that administrative commands send. */
final class CommandTimeouts {
  /** Long enough for a leader election and for an unresponsive bucket. */
  static final Duration LONG = Duration.ofSeconds(90);

  static final Duration SHORT_TIMEOUT = Duration.ofSeconds(15);

  private CommandTimeouts() {}
}
