package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.memcached.MemcachedOccupancy.SizeClass;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Finds a server's least recently used block, and makes the server evict that one whatever its
 * size.
 *
 * <p>Without an SSD, memcached evicts only within the slab class of the new item, and moves just
 * one page a second between classes. So while another class is older, a host moves a page from it
 * for each page that it fills. Thread-safe; the monitor is held across requests.
 */
final class MemcachedEvictionControl {
  private static final long REFRESH_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long MOVE_NANOS_MAX = TimeUnit.SECONDS.toNanos(2);
  private static final long MOVE_RETRY_NANOS = TimeUnit.SECONDS.toNanos(10);
  private static final long POLL_NANOS = TimeUnit.MICROSECONDS.toNanos(200);

  private final MemcachedConnection connection;
  private final Map<String, String> settings;
  private final boolean movesPages;

  /** For each class, the chunks that this host has moved there and not filled yet. */
  @GuardedBy("this")
  private final Map<Integer, Integer> credit = new HashMap<>();

  @GuardedBy("this")
  private @Nullable MemcachedOccupancy occupancy;

  @GuardedBy("this")
  private long refreshedAt;

  @GuardedBy("this")
  private long bytesUntilRefresh;

  @GuardedBy("this")
  private long crawledEvictions;

  @GuardedBy("this")
  private long pausedUntil = System.nanoTime();

  MemcachedEvictionControl(
      MemcachedConnection connection, Map<String, String> settings, boolean hasSsd) {
    this.connection = connection;
    this.settings = settings;
    this.movesPages =
        !hasSsd
            && "yes".equals(settings.get("slab_reassign"))
            && "on".equals(settings.get("evictions"));
  }

  /** See {@link MemcachedAdmission.Server#victimIdleMillis}. */
  synchronized OptionalLong victimIdleMillis() throws IOException {
    MemcachedOccupancy now = occupancy();
    Optional<SizeClass> victim = now.victim();
    if (victim.isEmpty()) {
      return OptionalLong.empty();
    }
    if (now.ssdEvictions() != crawledEvictions) {
      // The headers of evicted values would pass for idle blocks for up to an hour.
      crawledEvictions = now.ssdEvictions();
      String unused = connection.request("crawl", "lru_crawler crawl " + victim.get().id());
    }
    // The server's clock may have ticked just after the use.
    return OptionalLong.of(TimeUnit.SECONDS.toMillis(Math.max(0, victim.get().idleSeconds() - 1)));
  }

  /** Called before an item is stored. If no page can be moved, the item evicts one of its size. */
  synchronized void makeRoom(int itemBytes) throws IOException {
    if (occupancy != null && !occupancy.isFull()) {
      bytesUntilRefresh -= itemBytes;
    }
    if (!movesPages || isPaused()) {
      return;
    }
    MemcachedOccupancy now = occupancy();
    SizeClass taker = now.classOf(itemBytes);
    Optional<SizeClass> donor = now.donorFor(taker);
    if (donor.isEmpty() || credit.merge(taker.id(), -1, Integer::sum) >= 0) {
      return;
    }
    credit.put(taker.id(), taker.chunksPerPage() - 1);
    movePage(donor.get(), taker);
    if (itemBytes > taker.chunkBytes()) { // it also needs small chunks, which cannot be evicted
      for (SizeClass small : now.classes()) {
        if (small.holdsHeaders()
            && small.pages() > 0
            && small.freeChunks() < small.chunksPerPage() / 2) {
          movePage(donor.get(), small);
          bytesUntilRefresh = 0;
        }
      }
    }
  }

  @GuardedBy("this")
  private MemcachedOccupancy occupancy() throws IOException {
    if (occupancy == null
        || bytesUntilRefresh <= 0
        || System.nanoTime() - refreshedAt > REFRESH_NANOS) {
      occupancy =
          MemcachedOccupancy.of(settings, connection.stats("stats", "stats slabs", "stats items"));
      refreshedAt = System.nanoTime();
      bytesUntilRefresh = Math.max(occupancy.marginBytes(), occupancy.freeBytes()) / 8;
    }
    return occupancy;
  }

  @GuardedBy("this")
  private void movePage(SizeClass from, SizeClass to) throws IOException {
    evictOnePage(from);
    reassign(from, to);
    reassign(to, to); // does nothing, but is busy until the page has arrived
    bytesUntilRefresh =
        Math.min(bytesUntilRefresh, (from.pages() - 2) * MemcachedOccupancy.PAGE_BYTES)
            - MemcachedOccupancy.PAGE_BYTES;
  }

  /**
   * memcached takes an arbitrary page, and keeps its items only if their class has free chunks. To
   * free those of the oldest items, this stores a page of fillers and deletes them.
   */
  private void evictOnePage(SizeClass from) throws IOException {
    String prefix = "cfs:filler:" + Long.toHexString(ThreadLocalRandom.current().nextLong()) + ":";
    List<String> keys = IntStream.range(0, from.chunksPerPage()).mapToObj(i -> prefix + i).toList();
    connection.storeFillers(
        keys, from.chunkBytes() - MemcachedOccupancy.itemBytes(prefix + keys.size(), 0));
    connection.delete(keys);
  }

  @GuardedBy("this")
  private void reassign(SizeClass from, SizeClass to) throws IOException {
    long began = System.nanoTime();
    String request = "slabs reassign " + from.id() + " " + to.id();
    while (!isPaused() && connection.request("reassign", request).startsWith("BUSY")) {
      long waited = System.nanoTime() - began;
      if (waited > MOVE_NANOS_MAX) {
        pausedUntil = System.nanoTime() + MOVE_RETRY_NANOS;
      }
      LockSupport.parkNanos(Math.max(POLL_NANOS, waited / 8));
    }
  }

  @GuardedBy("this")
  private boolean isPaused() {
    return pausedUntil - System.nanoTime() > 0;
  }
}
