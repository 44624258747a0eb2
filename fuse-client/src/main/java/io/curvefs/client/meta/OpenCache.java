package io.curvefs.client.meta;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.client.meta.lease.HeldLeases;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileChunks;
import java.time.Duration;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Caches the first chunks of files, for opens that tolerate stale metadata (mount option {@code
 * open_cache}) or are covered by a lease. Entries are stored serialized, because most files have
 * one extent and there may be hundreds of thousands. Thread-safe.
 */
final class OpenCache {
  /** The size of an entry for a file with one extent, including overhead. */
  private static final int FILE_BYTES = 168;

  /** The approximate overhead of an entry in addition to its serialized data. */
  private static final int ENTRY_BYTES = 160;

  private final long freshNanos;
  private final LongSupplier nanoTime;
  private final Cache<InodeId, CacheEntry> files;

  /**
   * The cached chunks of a file.
   *
   * @param requestedAt the monotonic time at which they were requested or last known to be valid
   */
  record CachedChunks(FileChunks chunks, long requestedAt) {}

  private static final class CacheEntry {
    final long version;
    final long since;
    final HeldLeases.@Nullable LeaseStamp leased;
    final byte[] chunks;

    CacheEntry(long version, long since, HeldLeases.@Nullable LeaseStamp leased, byte[] chunks) {
      this.version = version;
      this.since = since;
      this.leased = leased;
      this.chunks = chunks;
    }
  }

  /**
   * Creates an empty cache.
   *
   * @param fresh how long an unleased entry may be used; zero for never
   * @param filesMax the maximum number of entries, assuming mostly small files
   * @param nanoTime the monotonic clock
   */
  OpenCache(Duration fresh, int filesMax, LongSupplier nanoTime) {
    this.files =
        Caffeine.newBuilder()
            .maximumWeight((long) filesMax * FILE_BYTES)
            .weigher((InodeId id, CacheEntry known) -> known.chunks.length + ENTRY_BYTES)
            .build();
    this.freshNanos = fresh.toNanos();
    this.nanoTime = nanoTime;
  }

  /**
   * Caches a file's first chunks, read at the same moment as its attributes.
   *
   * @param leased the lease stamp, or null if they are not leased
   * @param requestedAt the monotonic time of the request
   * @return whether they were cacheable
   */
  boolean put(
      Attributes attributes,
      FileChunks chunks,
      HeldLeases.@Nullable LeaseStamp leased,
      long requestedAt) {
    if (freshNanos == 0 && leased == null) {
      return false;
    }
    CacheEntry entry =
        new CacheEntry(
            attributes.version(),
            requestedAt,
            leased,
            chunks.toBuilder().clearInode().build().toByteArray());
    files
        .asMap()
        .merge(
            attributes.id(),
            entry,
            (before, later) -> before.version > later.version ? before : later);
    return true;
  }

  /**
   * Returns the first chunks of the latest known version of a file, or null if they are not cached
   * or have expired.
   *
   * @param last the newest cached attributes
   */
  @Nullable CachedChunks find(Attributes last) {
    CacheEntry known = files.getIfPresent(last.id());
    if (known == null || known.version != last.version()) {
      return null;
    }
    long now = nanoTime.getAsLong();
    boolean isLeaseValid = isLeaseValid(last.id(), known);
    if (!isLeaseValid && now - known.since >= freshNanos) {
      return null;
    }
    try {
      return new CachedChunks(FileChunks.parseFrom(known.chunks), isLeaseValid ? now : known.since);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("written by this process", e);
    }
  }

  /** Whether {@link #find} would hit now. */
  boolean contains(Attributes last) {
    CacheEntry known = files.getIfPresent(last.id());
    return known != null
        && known.version == last.version()
        && (isLeaseValid(last.id(), known) || nanoTime.getAsLong() - known.since < freshNanos);
  }

  private static boolean isLeaseValid(InodeId file, CacheEntry known) {
    return known.leased != null && known.leased.isValidFor(file);
  }

  void invalidate(InodeId file) {
    files.invalidate(file);
  }

  void invalidateAll() {
    files.invalidateAll();
  }
}
