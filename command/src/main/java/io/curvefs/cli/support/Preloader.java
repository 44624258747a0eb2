package io.curvefs.cli.support;

import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.control.ControlChannel;
import io.curvefs.client.control.WarmupControlClient;
import io.curvefs.runtime.auth.TlsContext;
import io.curvefs.runtime.auth.TokenSource;
import java.io.IOException;

/**
 * Initializes on a second core what a short command will need, while the main thread parses the
 * command line. No result depends on it.
 */
final class Preloader {
  @FunctionalInterface
  private interface Work {
    void run() throws IOException;
  }

  private Preloader() {}

  static void startFor(String command) {
    switch (command) {
      case "warmup" -> start(WarmupControlClient::preload);
      case "clone", "job", "remove", "snapshot", "umount" -> start(ControlChannel::preload);
      case "clients", "dump", "mount", "status" -> start(Preloader::loadTls);
      case "info", "summary" -> start(Preloader::loadForThisUser);
      default -> {}
    }
  }

  private static void start(Work work) {
    AbandonableCallRunner.daemon(
            "preload",
            () -> {
              try {
                work.run();
              } catch (IOException e) {
                // The command reports the failure if it matters.
              }
            })
        .start();
  }

  private static void loadTls() throws IOException {
    TlsContext.withoutKey().client().beginHandshake();
  }

  /** A user without a token asks the mount instead of the metaservers. */
  private static void loadForThisUser() throws IOException {
    if (TokenSource.of(null).read().isEmpty()) {
      ControlChannel.preload();
    } else {
      loadTls();
    }
  }
}
