package io.curvefs.client.mount;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.queue.AbandonableCallRunner;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.Callable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The components that a mount has opened, which it closes in reverse order. Not thread-safe. */
final class MountResources {
  /** The start and the end of a mount are logged under one name. */
  private static final Logger log = LoggerFactory.getLogger(MountProcess.class);

  /** The timeout for closing one component, longer than any needs unless its disk hangs. */
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(60);

  private final Deque<AutoCloseable> resources = new ArrayDeque<>();

  @CanIgnoreReturnValue
  <T extends AutoCloseable> T add(T resource) {
    resources.push(resource);
    return resource;
  }

  /** Closes one component ahead of its turn. */
  void closeEarly(AutoCloseable resource) {
    resources.remove(resource);
    close(resource);
  }

  void closeAll() {
    while (!resources.isEmpty()) {
      close(resources.pop());
    }
  }

  /**
   * Closes a component. A failure or a hung disk must not prevent the other components from being
   * closed.
   */
  private static void close(AutoCloseable part) {
    String name = part.getClass().getSimpleName();
    try {
      Callable<Boolean> closing =
          () -> {
            part.close();
            return true;
          };
      AbandonableCallRunner.await(
          name, AbandonableCallRunner.start("mount-end", closing), CLOSE_TIMEOUT);
    } catch (IOException e) {
      log.warn("closing {} failed", name, e);
    }
  }
}
