package io.curvefs.client.mount;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Tells a shutdown of the host from the stop of one service, which sends the same SIGTERM. */
final class SystemShutdown {
  private static final Logger log = LoggerFactory.getLogger(SystemShutdown.class);
  private static final int ANSWER_SECONDS_MAX = 10;

  private SystemShutdown() {}

  /** False without systemd. A systemd that is too busy to answer may be stopping, so it counts. */
  static boolean isInProgress() throws InterruptedException {
    try {
      Process query =
          new ProcessBuilder("systemctl", "is-system-running")
              .redirectError(ProcessBuilder.Redirect.DISCARD)
              .start();
      if (!query.waitFor(ANSWER_SECONDS_MAX, TimeUnit.SECONDS)) {
        query.destroyForcibly();
        return true;
      }
      return new String(query.getInputStream().readAllBytes(), UTF_8).strip().equals("stopping");
    } catch (IOException e) {
      log.debug("cannot ask systemd whether the host is shutting down", e);
      return false;
    }
  }
}
