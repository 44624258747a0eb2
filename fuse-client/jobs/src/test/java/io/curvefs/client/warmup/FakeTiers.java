package io.curvefs.client.warmup;

import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.HeldSpace;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TierSpace;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.cache.WarmupHold;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/** Tiers in memory that keep what is held, and fail on demand. */
final class FakeTiers implements WarmupCacheAccess {
  private final Map<PersistentCacheTier, Map<SliceBlockId, WarmupHold>> tiers =
      new EnumMap<>(PersistentCacheTier.class);
  private final Map<PersistentCacheTier, Long> bytesMax = new EnumMap<>(PersistentCacheTier.class);

  /** Bytes that ever came in: when they fit, nothing has to be added up. */
  private final Map<PersistentCacheTier, Long> used = new EnumMap<>(PersistentCacheTier.class);

  /** Of a block that nobody holds. */
  private static final WarmupHold NOBODY = new WarmupHold(Integer.MAX_VALUE, false);

  /** Blocks in the order in which they were asked for. */
  final List<SliceBlockId> asked = new ArrayList<>();

  /** Blocks of each question what is there. */
  final List<Integer> presenceAsked = new ArrayList<>();

  /** Blocks that were asked for one by one whether they are there. */
  final List<SliceBlockId> askedAlone = new ArrayList<>();

  /** How often loading a block of the slice fails. */
  final Map<Long, Integer> failures = new HashMap<>();

  /** The error of every load of a block of the slice. */
  final Map<Long, ErrorCode> refusals = new HashMap<>();

  volatile long blocksMax = Long.MAX_VALUE;

  /** Room that a block takes at least. */
  volatile int blockBytesMin;

  /** Room that is set aside for what is being warmed, and counts as held. */
  volatile long bytesSetAside;

  /** Whether files from 1 MiB on are kept whole. */
  volatile boolean wholeFiles;

  /** Files that were to be kept whole. */
  final Set<FileContentVersionId> keptWhole = ConcurrentHashMap.newKeySet();

  /** How many may be warmed; more wait. */
  final Semaphore allowed = new Semaphore(Integer.MAX_VALUE / 2);

  /** Reached when the first block waits. */
  final CountDownLatch waiting = new CountDownLatch(1);

  /** How often a job was released. */
  final Semaphore releases = new Semaphore(0);

  /** Told of each job that is to be released. */
  volatile IntConsumer releasing = job -> {};

  /** Whether nobody answers what is there. */
  volatile boolean presenceFails;

  /** The tier that does not answer what is there. */
  volatile @Nullable PersistentCacheTier silent;

  /** Thrown when room is asked for. */
  volatile @Nullable Error defect;

  /** How many more times a block of the slice is evicted as soon as it is stored. */
  final Map<Long, Integer> evictions = new HashMap<>();

  /** How many more blocks memcached rejects. */
  volatile int memcachedRejections;

  volatile List<String> memcachedDown = List.of();

  @Override
  public List<String> memcachedDown() {
    return memcachedDown;
  }

  private volatile boolean hasEvicted;

  @Override
  public boolean diskMayHaveLost(int job) {
    return hasEvicted;
  }

  private volatile long generation;

  /** A tier loses all it has. */
  synchronized void lose(PersistentCacheTier tier) {
    tiers.get(tier).clear();
    generation++;
  }

  @Override
  public long generation(PersistentCacheTier tier) {
    return generation;
  }

  FakeTiers tier(PersistentCacheTier tier, long max) {
    tiers.put(tier, new HashMap<>());
    bytesMax.put(tier, max);
    return this;
  }

  static FakeTiers disk(long max) {
    return new FakeTiers().tier(PersistentCacheTier.DISK, max);
  }

  @Override
  public boolean exists(PersistentCacheTier tier) {
    return tiers.containsKey(tier);
  }

  @Override
  public int warm(SliceBlockId id, PersistentCacheTier tier, WarmupHold hold) throws IOException {
    synchronized (this) {
      askedAlone.add(id);
    }
    return warmMissing(id, tier, hold);
  }

  @Override
  public int warmMissing(SliceBlockId id, PersistentCacheTier tier, WarmupHold hold)
      throws IOException {
    if (refusals.containsKey(id.slice())) {
      throw new ErrorCodeException(refusals.get(id.slice()));
    }
    if (!allowed.tryAcquire()) {
      waiting.countDown();
      allowed.acquireUninterruptibly();
    }
    synchronized (this) {
      asked.add(id);
      if (tier == PersistentCacheTier.MEMCACHED && memcachedRejections-- > 0) {
        throw new IOException("out of memory");
      }
      Integer fails = failures.get(id.slice());
      if (fails != null && fails > 0) {
        failures.put(id.slice(), fails - 1);
        throw new IOException("object " + id + " is damaged");
      }
      Map<SliceBlockId, WarmupHold> there = tiers.get(tier);
      if (there.containsKey(id)) {
        there.computeIfPresent(id, (same, before) -> before.pinned() ? before : hold);
        return 0;
      }
      boolean mayNotFit = used.merge(tier, 0L, Long::sum) + id.length() > bytesMax.get(tier);
      if (mayNotFit && id.length() > capacity(tier).bytesObtainable()) {
        throw new CacheFullException("full");
      }
      if (evictions.merge(id.slice(), -1, Integer::sum) < 0) {
        there.put(id, hold);
      } else {
        hasEvicted = true;
      }
      used.merge(tier, (long) id.length(), Long::sum);
      return id.length();
    }
  }

  @Override
  public synchronized Set<SliceBlockId> present(
      PersistentCacheTier tier, Collection<SliceBlockId> ids) throws IOException {
    if (presenceFails || tier == silent) {
      throw new IOException("does not answer");
    }
    presenceAsked.add(ids.size());
    Set<SliceBlockId> there = new HashSet<>(ids);
    there.retainAll(tiers.get(tier).keySet());
    return there;
  }

  @Override
  public synchronized Set<SliceBlockId> held(
      PersistentCacheTier tier, Collection<SliceBlockId> ids) {
    Set<SliceBlockId> held = held(tier);
    held.retainAll(ids);
    return held;
  }

  @Override
  public synchronized boolean evict(SliceBlockId id, PersistentCacheTier tier) {
    return tiers.get(tier).remove(id) != null;
  }

  @Override
  public synchronized void releaseAndEvict(SliceBlockId id, PersistentCacheTier tier, int job) {
    WarmupHold hold = tiers.get(tier).get(id);
    if (hold != null && (hold == NOBODY || (hold.job() == job && !hold.pinned()))) {
      evict(id, tier);
    }
  }

  @Override
  public synchronized void releaseHold(SliceBlockId id, int job) {
    tiers.get(PersistentCacheTier.DISK).computeIfPresent(id, (same, hold) -> without(hold, job));
  }

  private static WarmupHold without(WarmupHold hold, int job) {
    return hold.job() == job && !hold.pinned() ? NOBODY : hold;
  }

  @Override
  public synchronized void releaseHolds(int job) {
    tiers.values().forEach(there -> there.replaceAll((id, hold) -> without(hold, job)));
  }

  @Override
  public void release(int job) {
    releasing.accept(job);
    releaseHolds(job);
    releases.release();
  }

  @Override
  public synchronized HeldSpace heldBy(int job) {
    Set<SliceBlockId> held = held(PersistentCacheTier.DISK);
    held.removeIf(id -> tiers.get(PersistentCacheTier.DISK).get(id).job() != job);
    return new HeldSpace(room(held), held.size());
  }

  @Override
  public synchronized long unpinAll() {
    long bytes = 0;
    for (Map.Entry<SliceBlockId, WarmupHold> there :
        tiers.get(PersistentCacheTier.DISK).entrySet()) {
      if (there.getValue().pinned()) {
        bytes += there.getKey().length();
        there.setValue(NOBODY);
      }
    }
    return bytes;
  }

  synchronized Set<SliceBlockId> held(PersistentCacheTier tier) {
    Set<SliceBlockId> held = new HashSet<>();
    tiers
        .get(tier)
        .forEach(
            (id, hold) -> {
              if (hold != NOBODY) {
                held.add(id);
              }
            });
    return held;
  }

  synchronized Set<SliceBlockId> blocks(PersistentCacheTier tier) {
    return Set.copyOf(tiers.get(tier).keySet());
  }

  synchronized int askedFor() {
    return asked.size();
  }

  @Override
  public long blocksMax(PersistentCacheTier tier) {
    return blocksMax;
  }

  @Override
  public long blocksHeld(PersistentCacheTier tier) {
    return held(tier).size();
  }

  @Override
  public long blocksOf(PersistentCacheTier tier, long length, long bytes) {
    return wholeFiles && bytes >= FileContentVersionId.BYTES_MIN
        ? FileContentVersionId.blocksOf(length)
        : WarmupCacheAccess.super.blocksOf(tier, length, bytes);
  }

  @Override
  public void warmWhole(FileContentVersionId file, long offset, List<SliceBlockId> blocks) {
    keptWhole.add(file);
  }

  private long room(Set<SliceBlockId> blocks) {
    return blocks.stream().mapToLong(block -> Math.max(blockBytesMin, block.length())).sum();
  }

  @Override
  public synchronized TierSpace capacity(PersistentCacheTier tier) {
    Error thrown = defect;
    if (thrown != null) {
      throw thrown;
    }
    if (!exists(tier)) {
      return TierSpace.NONE;
    }
    long held = room(held(tier)) + bytesSetAside;
    return new TierSpace(bytesMax.get(tier), room(tiers.get(tier).keySet()), held);
  }
}
