package io.curvefs.client.file.writeback;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Counts and logs failed uploads and commits, and keeps those that persist. Thread-safe. */
final class WritebackFailures {
  private static final Logger log = LoggerFactory.getLogger(WritebackFailures.class);

  /** Interval at which a persistent failure is logged again. */
  private static final Duration LOG_INTERVAL = Duration.ofMinutes(1);

  private final JournalSet journals;
  private final Scheduler scheduler;

  @GuardedBy("this")
  private long failures;

  /** The error of the last upload attempt, or null if it succeeded. */
  @GuardedBy("this")
  private @Nullable String uploadFailure;

  /**
   * The error of each file whose last commit attempt failed. Successful uploads or commits of other
   * files do not clear it.
   */
  @GuardedBy("this")
  private final Map<InodeId, String> commitFailures = new LinkedHashMap<>();

  @GuardedBy("this")
  private long loggedNanos;

  private volatile boolean closed;

  WritebackFailures(JournalSet journals, Scheduler scheduler) {
    this.journals = journals;
    this.scheduler = scheduler;
  }

  void uploadFailed(String message) {
    failed(null, message);
  }

  /** Records a failed commit, which will be retried. */
  void commitFailed(InodeId inode, Throwable problem) {
    failed(inode, "committing inode " + inode + ": " + cause(problem).getMessage());
  }

  static Throwable cause(Throwable problem) {
    return problem instanceof CompletionException && problem.getCause() != null
        ? problem.getCause()
        : problem;
  }

  /**
   * Clears the last upload error. It is called for failures that the journal reports as damage, so
   * that they are not reported twice.
   */
  synchronized void forgetUploadFailure() {
    uploadFailure = null;
  }

  synchronized void uploadSucceeded() {

    if (uploadFailure != null) {
      log.info("write-back: uploads to the object store succeed again");
      uploadFailure = null;
    }
  }

  /**
   * Counts and records a failure. Logs the first one, and then one per interval.
   *
   * @param committed the file whose commit failed, or null if an upload failed
   */
  private void failed(@Nullable InodeId committed, String message) {
    boolean shouldLog;
    synchronized (this) {
      failures++;
      long now = scheduler.nanoTime();
      shouldLog = !closed && (failure() == null || now - loggedNanos > LOG_INTERVAL.toNanos());
      loggedNanos = shouldLog ? now : loggedNanos;
      if (committed == null) {
        uploadFailure = message;
      } else {
        commitFailures.put(committed, message);
      }
    }
    if (shouldLog) {
      log.error(
          "write-back: {}. {} bytes are waiting in {} and will be retried",
          message,
          journals.usage().bytes(),
          journals.name());
    }
  }

  synchronized @Nullable String failure() {
    if (uploadFailure != null || commitFailures.isEmpty()) {
      return uploadFailure;
    }
    return commitFailures.values().iterator().next();
  }

  synchronized void committed(InodeId inode) {
    if (commitFailures.remove(inode) != null) {
      log.info("write-back: the data written to inode {} is now committed or discarded", inode);
    }
  }

  synchronized long count() {
    return failures;
  }

  /** Stops logging, because a shutdown fails the requests in flight. */
  void close() {
    closed = true;
  }
}
