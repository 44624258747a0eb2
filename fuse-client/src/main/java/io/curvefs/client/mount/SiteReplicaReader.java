package io.curvefs.client.mount;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ReplicaBucket;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Site;
import io.curvefs.runtime.flow.CircuitBreaker;
import io.curvefs.slice.Sites;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads blocks from the replica of a mount's site, as long as that is worth a request. An admin may
 * add, change or remove the replica at any time.
 *
 * <p>A replica that fails is out of service until a probe succeeds. One that responds but keeps
 * lacking the blocks is asked for a sample of them. The sample is a share of the reads rather than
 * of the time, so that a fast reader takes only a few blocks from the primary when it reaches
 * replicated data again. Thread-safe.
 */
final class SiteReplicaReader implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(SiteReplicaReader.class);

  static final Duration PROBE_INTERVAL = Duration.ofSeconds(10);

  /** After this many consecutive missing or damaged objects, only a sample is requested. */
  static final int UNUSABLE_MAX = 32;

  static final int READS_PER_SAMPLE = 16;

  private static final Duration STALL_TIMEOUT = Duration.ofSeconds(2);
  private static final Duration TOTAL_TIMEOUT = Duration.ofSeconds(15);
  private static final Duration WARNING_INTERVAL = Duration.ofMinutes(10);

  private final Supplier<FileSystem> fileSystem;
  private final @Nullable String site;
  private final S3ConnectionLimits limits;
  private final InstantSource clock;
  private final CircuitBreaker breaker;
  private final ObjectStoreMetrics metrics = new ObjectStoreMetrics();
  private final LongAdder misses = new LongAdder();
  private final LongAdder errors = new LongAdder();
  private final LongAdder skipped = new LongAdder();
  private final AtomicLong consecutiveUnusable = new AtomicLong();
  private final AtomicLong readsWhileSampling = new AtomicLong();

  private record ResolvedLocation(
      ObjectStoreConfig config, ObjectStoreConfig own, S3Location location) {}

  /** Outlasts the removal of the replica, for the requests in flight. */
  private volatile @Nullable ResolvedLocation location;

  @GuardedBy("this")
  private @Nullable S3ReplicaBucket bucket;

  @GuardedBy("this")
  private boolean closed;

  @GuardedBy("this")
  private Instant warnedAt = Instant.MIN;

  /**
   * @param site null for a mount without a site, which never reads a replica
   * @param primary the limits of the primary bucket, whose timeouts are shortened
   */
  SiteReplicaReader(
      Supplier<FileSystem> fileSystem,
      @Nullable String site,
      S3ConnectionLimits primary,
      InstantSource clock) {
    this.fileSystem = fileSystem;
    this.site = site;
    this.clock = clock;
    this.limits =
        new S3ConnectionLimits(
            1,
            primary.concurrentReadsMax(),
            min(primary.connectTimeout(), STALL_TIMEOUT),
            min(primary.stallTimeout(), STALL_TIMEOUT),
            min(primary.totalTimeout(), TOTAL_TIMEOUT));
    this.breaker = new CircuitBreaker("the replica of site '" + site + "'", PROBE_INTERVAL, clock);
  }

  private static Duration min(Duration a, Duration b) {
    return a.compareTo(b) < 0 ? a : b;
  }

  /**
   * Reads like {@link io.curvefs.objectstore.ObjectStore#get}.
   *
   * @param primaryIsDown whether to ask even a replica that has lacked the recent blocks
   * @return false if the replica has not served the read; the buffers' contents are then undefined
   * @throws ObjectStoreException only if the thread is interrupted
   */
  boolean tryGet(
      String key,
      int objectLength,
      int offset,
      int length,
      List<ByteBuffer> into,
      boolean primaryIsDown)
      throws ObjectStoreException {
    ObjectStoreConfig config = config();
    if (config == null) {
      return false;
    }
    if (!(primaryIsDown || isWorthAsking()) || !breaker.tryAcquire()) {
      skipped.increment();
      return false;
    }
    try {
      bucket(config).get(key, objectLength, offset, length, into);
      breaker.succeeded();
      consecutiveUnusable.set(0);
      return true;
    } catch (ObjectStoreException e) {
      if (Thread.currentThread().isInterrupted()) {
        throw ObjectStoreException.interrupted("reading '" + key + "'", e);
      }
      count(e);
      return false;
    }
  }

  private @Nullable ObjectStoreConfig config() {
    return Sites.find(fileSystem.get(), site)
        .filter(Site::hasReplica)
        .map(Site::getReplica)
        .orElse(null);
  }

  private boolean isWorthAsking() {
    return consecutiveUnusable.get() < UNUSABLE_MAX
        || readsWhileSampling.incrementAndGet() % READS_PER_SAMPLE == 0;
  }

  private synchronized S3ReplicaBucket bucket(ObjectStoreConfig config)
      throws ObjectStoreException {
    if (closed) {
      throw new ObjectStoreException(Kind.REJECTED, "the replica is closed");
    }
    try {
      ResolvedLocation last = location;
      ObjectStoreConfig own = fileSystem.get().getObjectStore();
      if (last == null || !last.config.equals(config) || !last.own.equals(own)) {
        location = new ResolvedLocation(config, own, S3Location.of(config).withClientOf(own));
      }
      if (bucket == null) {
        bucket =
            new S3ReplicaBucket(() -> Objects.requireNonNull(location).location, limits, metrics);
      }
      return bucket;
    } catch (RuntimeException e) { // for example, an invalid proxy setting
      throw new ObjectStoreException(Kind.REJECTED, String.valueOf(e.getMessage()), e);
    }
  }

  private void count(ObjectStoreException failure) {
    boolean isMissing = failure.kind() == Kind.NOT_FOUND;
    (isMissing ? misses : errors).increment();
    if (!isMissing && failure.kind() != Kind.CORRUPT && failure.kind() != Kind.ARCHIVED) {
      breaker.failed(failure);
      return;
    }
    breaker.succeeded(); // the fault is that of one object
    boolean startsSampling = consecutiveUnusable.incrementAndGet() == UNUSABLE_MAX;
    if ((startsSampling || !isMissing) && isWarningDue()) {
      log.warn(
          "the replica of site '{}' {}; reading from the primary bucket: {}",
          site,
          isMissing ? "lacks the last " + UNUSABLE_MAX + " blocks" : "has an unusable object",
          failure.getMessage());
    }
  }

  private synchronized boolean isWarningDue() {
    Instant now = clock.instant();
    if (now.isBefore(warnedAt.plus(WARNING_INTERVAL))) {
      return false;
    }
    warnedAt = now;
    return true;
  }

  long bytesReceived() {
    return metrics.snapshot().bytesReceived();
  }

  long misses() {
    return misses.sum();
  }

  long errors() {
    return errors.sum();
  }

  long skipped() {
    return skipped.sum();
  }

  @Override
  public synchronized void close() {
    closed = true;
    if (bucket != null) {
      bucket.close();
    }
  }
}
