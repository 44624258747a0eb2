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
 * What became of each file of a job: numbers in memory, names in files, as far as they are worth
 * telling. Thread-safe.
 */
final class Outcomes {
  private static final Logger log = LoggerFactory.getLogger(Outcomes.class);

  /** Names of failures and skips that are kept, in bytes; the numbers go on. */
  static final long FAILED_BYTES_MAX = 256L << 20;

  static final long SKIPPED_BYTES_MAX = 16L << 20;

  final AtomicLong filesTotal = new AtomicLong();
  final AtomicLong bytesTotal = new AtomicLong();
  final AtomicLong filesCached = new AtomicLong();
  final AtomicLong bytesDone = new AtomicLong();
  final AtomicLong bytesMoved = new AtomicLong();
  final AtomicLong filesFailed = new AtomicLong();
  final AtomicLong filesSkipped = new AtomicLong();

  /** Of {@link #bytesDone}, those of files that have failed. */
  private final AtomicLong bytesOfFailed = new AtomicLong();

  private final AtomicLong unnamed = new AtomicLong();
  private final AtomicBoolean told = new AtomicBoolean();
  private final EntryFile failed;
  private final EntryFile skipped;
  private final Counters counters;

  /** Of all jobs of a mount. */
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

  /** Bytes of a block that is where it belongs. */
  void done(long bytes, long moved) {
    bytesDone.addAndGet(bytes);
    bytesMoved.addAndGet(moved);
    counters.bytes.increment((double) moved);
  }

  /** A file has changed: bytes that were {@link #done} are counted anew. */
  void undone(long bytes) {
    bytesDone.addAndGet(-bytes);
  }

  void failed(Entry entry) {
    failed(entry, 0);
  }

  /**
   * @param bytes of it that were {@link #done}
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
      if (!told.getAndSet(true)) { // the file counts what it lacks
        log.error("cannot record the warmup result of {}", entry.path().toStringUtf8(), e);
      }
    }
  }

  /**
   * What has failed is tried once more, and counted anew.
   *
   * @param files of which no names are kept: they stay failures
   */
  void again(long files) {
    unnamed.addAndGet(files);
    filesFailed.set(files);
    undone(bytesOfFailed.getAndSet(0));
  }

  /** All files are gone through again, and counted anew. */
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

  /** Files that were counted but could not be named. */
  long unnoted() {
    return unnamed.get() + failed.left() + skipped.left();
  }

  /** The job has ended: what it came to is final. */
  void count() {
    counters.cached.increment((double) filesCached.get());
    counters.failed.increment((double) filesFailed.get());
    counters.skipped.increment((double) filesSkipped.get());
  }
}
