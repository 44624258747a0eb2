package io.curvefs.client.content;

import java.time.Duration;
import java.util.Optional;

/** What is written here, acknowledged, and not yet where it belongs. Thread-safe. */
public interface Backlog {
  Backlog NONE = new Backlog() {};

  /** Empty: there is never anything. */
  default Optional<StagedUsage> staged() {
    return Optional.empty();
  }

  /** Somebody waits until nothing is {@link #staged}: files that stay open do not hold that up. */
  default void hurry() {}

  /** Waits until nothing is {@link #staged}; returns whether that is so. */
  default boolean awaitUploaded(Duration bound) throws InterruptedException {
    return true;
  }
}
