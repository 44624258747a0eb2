package io.curvefs.client.file;

import java.time.Duration;
import java.util.Optional;

/** Acknowledged writes that are not yet uploaded and committed. Thread-safe. */
public interface UploadBacklog {
  UploadBacklog NONE = new UploadBacklog() {};

  /** Returns the size of the backlog; empty if this mount never has one. */
  default Optional<WriteBackBacklogStats> staged() {
    return Optional.empty();
  }

  /** Whether a journal that the previous worker may have written is unavailable. */
  default boolean lacksJournal() {
    return false;
  }

  /** Waits until nothing is {@link #staged}, and returns false on timeout. */
  default boolean awaitUploaded(Duration timeout) throws InterruptedException {
    return true;
  }
}
