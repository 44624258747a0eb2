package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records the outcome of each file of a warmup job: counters in memory, and the paths of failed and
 * skipped files on disk. Thread-safe.
 */
final class WarmupResults {
  private static final Logger log = LoggerFactory.getLogger(WarmupResults.class);

  /**
   * Size limits for the stored paths of failed and skipped files. Counting continues beyond them.
   */
  static final long FAILED_BYTES_MAX = 256L << 20;

  static final long SKIPPED_BYTES_MAX = 16L << 20;

  final AtomicLong filesTotal = new AtomicLong();
  final AtomicLong bytesTotal = new AtomicLong();
  final AtomicLong filesCached = new AtomicLong();
  final AtomicLong bytesDone = new AtomicLong();
  final AtomicLong bytesMoved = new AtomicLong();
  final AtomicLong filesFailed = new AtomicLong();
  final AtomicLong filesSkipped = new AtomicLong();

  /** The part of {@link #bytesDone} that belongs to failed files. */
  private final AtomicLong bytesOfFailed = new AtomicLong();

  private final AtomicLong skippedWithData = new AtomicLong();
  private final AtomicLong unrecorded = new AtomicLong();
  private final AtomicBoolean errorLogged = new AtomicBoolean();
  private final WarmupEntryFile failed;
  private final WarmupEntryFile skipped;
  private final WarmupCounters counters;

  /** Metrics for all jobs of a mount. */
  static final class WarmupCounters {
    final Counter cached;
    final Counter failed;
    final Counter skipped;
    final Counter bytes;

    WarmupCounters(MeterRegistry registry) {
      cached = registry.counter("curvefs.warmup.files", "outcome", "cached");
      failed = registry.counter("curvefs.warmup.files", "outcome", "failed");
      skipped = registry.counter("curvefs.warmup.files", "outcome", "skipped");
      bytes = registry.counter("curvefs.warmup.bytes");
    }
  }

  WarmupResults(WarmupEntryFile failed, WarmupEntryFile skipped, WarmupCounters counters) {
    this.failed = failed;
    this.skipped = skipped;
    this.counters = counters;
  }

  void cached() {
    filesCached.incrementAndGet();
  }

  /** Counts the bytes of a block that is now in its target tiers. */
  void addDone(long bytes, long moved) {
    bytesDone.addAndGet(bytes);
    bytesMoved.addAndGet(moved);
    counters.bytes.increment((double) moved);
  }

  /**
   * Subtracts bytes counted by {@link #addDone}, because their file changed and is processed again.
   */
  void subtractDone(long bytes) {
    bytesDone.addAndGet(-bytes);
  }

  void failed(WarmupEntry entry) {
    failed(entry, 0);
  }

  /**
   * Records a failed file.
   *
   * @param bytes its bytes already counted by {@link #addDone}
   */
  void failed(WarmupEntry entry, long bytes) {
    filesFailed.incrementAndGet();
    bytesOfFailed.addAndGet(bytes);
    append(failed, entry);
  }

  /** A file that was counted as cached is no longer in the cache. */
  void lost(WarmupEntry entry, long bytes) {
    filesCached.updateAndGet(files -> Math.max(0, files - 1));
    subtractDone(bytes);
    failed(entry);
  }

  void skipped(ByteString path, String reason) {
    filesSkipped.incrementAndGet();
    if (WarmupFailureReasons.LEAVING_DATA.contains(reason)) {
      skippedWithData.incrementAndGet();
    }
    append(skipped, WarmupEntry.of(WarmupEntry.Kind.SKIPPED, path, reason));
  }

  /** Returns a warning if the job has skipped paths that may have data; otherwise empty. */
  String skipWarning() {
    long count = skippedWithData.get();
    return count == 0
        ? ""
        : "warning: "
            + count
            + " skipped paths may have data: 'curvefs warmup status JOB --skipped' lists them";
  }

  private void append(WarmupEntryFile file, WarmupEntry entry) {
    try {
      file.append(entry);
    } catch (IOException e) {
      if (!errorLogged.getAndSet(true)) { // the file counts the entries it drops
        log.error("cannot record the warmup result of {}", entry.path().toStringUtf8(), e);
      }
    }
  }

  /**
   * Resets the failure counts before failed files are retried.
   *
   * @param files the number of failed files whose paths were not stored; they remain failures
   */
  void beginRetry(long files) {
    unrecorded.addAndGet(files);
    filesFailed.set(files);
    subtractDone(bytesOfFailed.getAndSet(0));
  }

  /** Resets the results before all files are processed again. */
  void restart() throws IOException {
    failed.clear();
    skipped.clear();
    unrecorded.set(0);
    filesCached.set(0);
    filesFailed.set(0);
    filesSkipped.set(0);
    skippedWithData.set(0);
    bytesDone.set(0);
    bytesOfFailed.set(0);
  }

  /** Returns the number of files that were counted but whose paths could not be stored. */
  long unrecordedCount() {
    return unrecorded.get() + failed.droppedCount() + skipped.droppedCount();
  }

  /** Adds the final counts to the mount's metrics when the job has ended. */
  void publishMetrics() {
    counters.cached.increment((double) filesCached.get());
    counters.failed.increment((double) filesFailed.get());
    counters.skipped.increment((double) filesSkipped.get());
  }
}
