package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;

/**
 * Decides whether one host stores a block on one server. Every block is stored unless the server's
 * next eviction victim is in use. Then only a block that is reused much sooner may replace it.
 *
 * <p>No host sees a whole epoch, so the hosts share small records on the server: the last use of a
 * sample of the blocks, and the longest recent <em>reuse time</em> among those. A victim is in use
 * if it has been idle for at most a few reuse times. The reuse time expires soon after the reading
 * stops, and is withdrawn if the file that last showed it has been removed.
 *
 * <p>Thread-safe. The records are hints: a race, a lost record or a wrong clock costs only
 * downloads.
 */
public final class MemcachedAdmission {
  /** One server. Thread-safe; any call may be repeated. */
  public interface Server {
    long capacityBytes();

    /** How long its least recently used block has been idle; empty while it has room. */
    OptionalLong victimIdleMillis() throws IOException;

    OptionalLong get(String key) throws IOException;

    void set(String key, long value, int ttlSeconds) throws IOException;
  }

  /** Where a block comes from. */
  public enum Source {
    STORE,
    /** Across a site's link, which a new block should cross only once. */
    DISTANT_STORE,
    WRITER
  }

  /**
   * A block.
   *
   * @param hash uniformly distributed, and the same on all hosts
   * @param inode its file, or 0 if unknown
   */
  public record Block(long hash, int bytes, long inode) {}

  static final String REUSE_TIME_KEY = "cfs:longest-recent-reuse-time-in-millis";

  /** The only short key, so that a scan's records have a slab class that holds nothing else. */
  private static final String LAST_MISS_PREFIX = "cfs:m:";

  private static final String LAST_USE_PREFIX = "cfs:last-use:";

  /** memcached ignores an item's first hit, so a block in use can seem idle for two reuse times. */
  private static final int IN_USE_REUSE_TIMES = 3;

  /** Shuffled epochs reuse about 1 % of their blocks this many times sooner than the victim. */
  private static final int SOONER_FACTOR = 8;

  /** Uses that are closer together count as one. */
  private static final long REUSE_MILLIS_MIN = 500;

  /**
   * A full server leaves the records one page, which holds 8,738. They must last for an epoch, and
   * do so for a dataset of up to 8 times the capacity.
   */
  private static final int SAMPLES_MAX = 1024;

  /** A reuse time lasts until this many samples should have renewed it, within the bounds below. */
  private static final int SAMPLES_AWAITED = 32;

  private static final long PAUSE_SECONDS_MIN = Duration.ofHours(1).toSeconds();
  private static final long PAUSE_SECONDS_MAX = Duration.ofHours(12).toSeconds();

  /** memcached takes a larger number as a date. */
  private static final int TTL_SECONDS_MAX = (int) Duration.ofDays(30).toSeconds();

  /** A server's clock ticks once a second, so a shorter time to live may end at once. */
  private static final int TTL_SECONDS_MIN = 2;

  private static final long REFRESH_MILLIS = 1000;
  private static final long NEVER = Long.MAX_VALUE;

  private final Server server;
  private final LongPredicate isRemoved;
  private final LongSupplier wallClockMillis;
  private final String reusedFileKey;
  private final String removalCheckKey;

  /** The server's record, or 0 if it had none. */
  private volatile long reuseMillis;

  private volatile long refreshedAt = -REFRESH_MILLIS;

  @GuardedBy("this")
  private long removalCheckedAt = -REFRESH_MILLIS;

  /** Whether the last sampled download was of a block that had been used an epoch before. */
  private volatile boolean repeatsDownloads;

  /**
   * @param isRemoved whether an inode of the file system {@code namespace} is known to be removed
   */
  public MemcachedAdmission(
      Server server, UUID namespace, LongPredicate isRemoved, LongSupplier wallClockMillis) {
    this.server = server;
    this.isRemoved = isRemoved;
    this.wallClockMillis = wallClockMillis;
    String fileSystem = Long.toHexString(namespace.getLeastSignificantBits());
    this.reusedFileKey = "cfs:last-reused-inode-of:" + fileSystem;
    this.removalCheckKey = "cfs:last-removal-check-of:" + fileSystem;
  }

  /** The sampled blocks on a full server: 64 for 64 MiB, and the maximum from 16 GiB. */
  private long samples() {
    long samples = (long) Math.sqrt((double) (server.capacityBytes() >> 14));
    return Math.max(1, Math.min(SAMPLES_MAX, samples));
  }

  /** Whether {@link #recordUse} has anything to do. Sends no request. */
  public boolean isSampled(Block block) {
    long spacing = Math.max(1, server.capacityBytes() / samples());
    return Math.floorMod(block.hash(), spacing) < block.bytes();
  }

  /** Records a hit, or a warmup. */
  public void recordUse(Block block) throws IOException {
    if (isSampled(block)) {
      long unused = recordSample(block);
    }
  }

  /**
   * Records the use of a block that the server lacks, and returns whether to store it.
   *
   * @param awaited whether another host is waiting for the block
   */
  public boolean admits(Block block, Source source, BooleanSupplier awaited) throws IOException {
    boolean sampled = isSampled(block);
    long sinceUse = sampled ? recordSample(block) : NEVER;
    OptionalLong idle = idleMillisOfVictimInUse();
    if (idle.isEmpty()) {
      return true;
    }
    if (source == Source.WRITER) {
      return false;
    }
    long soon = idle.getAsLong() / SOONER_FACTOR;
    if (sampled) {
      repeatsDownloads = sinceUse != NEVER && sinceUse > soon;
    } else {
      int ttl = (int) Math.min(TTL_SECONDS_MAX, TTL_SECONDS_MIN + soon / 1000);
      sinceUse = restartTimer(LAST_MISS_PREFIX, block, ttl);
    }
    return sinceUse <= soon
        || (source == Source.DISTANT_STORE && !repeatsDownloads)
        || awaited.getAsBoolean();
  }

  /** Returns the time since the block's previous use. */
  private long recordSample(Block block) throws IOException {
    long sinceUse = restartTimer(LAST_USE_PREFIX, block, TTL_SECONDS_MAX);
    if (sinceUse == NEVER || sinceUse < REUSE_MILLIS_MIN) {
      return sinceUse;
    }
    refresh();
    if (sinceUse >= reuseMillis / 2) { // a faster job must not keep a finished job's record alive
      long longest = Math.max(sinceUse, reuseMillis);
      long pause = longest / 1000 * SAMPLES_AWAITED / samples();
      int ttl = (int) Math.max(PAUSE_SECONDS_MIN, Math.min(PAUSE_SECONDS_MAX, pause));
      reuseMillis = longest;
      server.set(reusedFileKey, block.inode(), ttl);
      server.set(REUSE_TIME_KEY, longest, ttl);
    }
    return sinceUse;
  }

  /** Sets a record to the current time, and returns how old it was. */
  private long restartTimer(String prefix, Block block, int ttlSeconds) throws IOException {
    String key = prefix + Long.toHexString(block.hash());
    OptionalLong before = server.get(key);
    long now = wallClockMillis.getAsLong();
    server.set(key, now, ttlSeconds);
    return before.isPresent() ? Math.max(0, now - before.getAsLong()) : NEVER;
  }

  private OptionalLong idleMillisOfVictimInUse() throws IOException {
    if (isStale(refreshedAt)) {
      refresh();
    }
    long reuse = reuseMillis;
    OptionalLong idle = reuse == 0 ? OptionalLong.empty() : server.victimIdleMillis();
    boolean inUse = idle.isPresent() && idle.getAsLong() / IN_USE_REUSE_TIMES <= reuse;
    return inUse && !withdrawIfRemoved() ? idle : OptionalLong.empty();
  }

  /**
   * The hosts take turns, so that the load on the metaservers does not grow with their number. This
   * host's other downloads wait for the answer.
   */
  private synchronized boolean withdrawIfRemoved() throws IOException {
    if (!isStale(removalCheckedAt)) {
      return reuseMillis == 0;
    }
    removalCheckedAt = wallClockMillis.getAsLong();
    if (server.get(removalCheckKey).isPresent()) {
      return false;
    }
    server.set(removalCheckKey, 1, TTL_SECONDS_MIN);
    long inode = server.get(reusedFileKey).orElse(0);
    if (inode == 0 || !isRemoved.test(inode)) {
      return false;
    }
    server.set(reusedFileKey, 0, TTL_SECONDS_MIN);
    server.set(REUSE_TIME_KEY, 0, TTL_SECONDS_MIN);
    reuseMillis = 0;
    return true;
  }

  private void refresh() throws IOException {
    reuseMillis = server.get(REUSE_TIME_KEY).orElse(0);
    refreshedAt = wallClockMillis.getAsLong();
  }

  private boolean isStale(long since) {
    return Math.abs(wallClockMillis.getAsLong() - since) >= REFRESH_MILLIS;
  }
}
