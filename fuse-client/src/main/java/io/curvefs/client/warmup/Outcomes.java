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
final class Outcomes {
  private static final Logger log = LoggerFactory.getLogger(Outcomes.class);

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

  private final AtomicLong unnamed = new AtomicLong();
  private final AtomicBoolean told = new AtomicBoolean();
  private final EntryFile failed;
  private final EntryFile skipped;
  private final Counters counters;

  /** Metrics for all jobs of a mount. */
  static final class Counters {
    final Counter cached;
    final Counter failed;
    final Counter skipped;
    final Counter bytes;

    Counters(MeterRegistry registry) {
      cached = registry.counter("curvefs.warmup.files", "outcome", "cached");
      failed = registry.counter("curvefs.warmup.files", "outcome", "failed");
      skipped = registry.counter("curvefs.warmup.files", "outcome", "skipped");
      bytes = registry.counter("curvefs.warmup.bytes");
    }
  }

  Outcomes(EntryFile failed, EntryFile skipped, Counters counters) {
    this.failed = failed;
    this.skipped = skipped;
    this.counters = counters;
  }

  void cached() {
    filesCached.incrementAndGet();
  }

  /** Counts the bytes of a block that is now in its target tiers. */
  void done(long bytes, long moved) {
    bytesDone.addAndGet(bytes);
    bytesMoved.addAndGet(moved);
    counters.bytes.increment((double) moved);
  }

  /**
   * Subtracts bytes counted by {@link #done}, because their file changed and is processed again.
   */
  void undone(long bytes) {
    bytesDone.addAndGet(-bytes);
  }

  void failed(Entry entry) {
    failed(entry, 0);
  }

  /**
   * Records a failed file.
   *
   * @param bytes its bytes already counted by {@link #done}
   */
  void failed(Entry entry, long bytes) {
    filesFailed.incrementAndGet();
    bytesOfFailed.addAndGet(bytes);
    append(failed, entry);
  }

  /** A file that was counted as cached is no longer in the cache. */
  void lost(Entry entry, long bytes) {
    filesCached.updateAndGet(files -> Math.max(0, files - 1));
    undone(bytes);
    failed(entry);
  }

  void skipped(ByteString path, String reason) {
    filesSkipped.incrementAndGet();
    append(skipped, Entry.of(Entry.Kind.SKIPPED, path, reason));
  }

  private void append(EntryFile file, Entry entry) {
    try {
      file.append(entry);
    } catch (IOException e) {
      if (!told.getAndSet(true)) { // the file counts the entries it drops
        log.error("cannot record the warmup result of {}", entry.path().toStringUtf8(), e);
      }
    }
  }

  /**
   * Resets the failure counts before failed files are retried.
   *
   * @param files the number of failed files whose paths were not stored; they remain failures
   */
  void again(long files) {
    unnamed.addAndGet(files);
    filesFailed.set(files);
    undone(bytesOfFailed.getAndSet(0));
  }

  /** Resets the results before all files are processed again. */
  void restart() throws IOException {
    failed.clear();
    skipped.clear();
    unnamed.set(0);
    filesCached.set(0);
    filesFailed.set(0);
    filesSkipped.set(0);
    bytesDone.set(0);
    bytesOfFailed.set(0);
  }

  /** Returns the number of files that were counted but whose paths could not be stored. */
  long unnoted() {
    return unnamed.get() + failed.left() + skipped.left();
  }

  /** Adds the final counts to the mount's metrics when the job has ended. */
  void count() {
    counters.cached.increment((double) filesCached.get());
    counters.failed.increment((double) filesFailed.get());
    counters.skipped.increment((double) filesSkipped.get());
  }
}
