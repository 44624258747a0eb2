package io.curvefs.client.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.SpaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.flow.ExponentialBackoff;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.space.BlockRange;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Blocks that this mount has reserved in one Raft group and poolset and not used yet. A writer
 * first earmarks blocks, so that write(2) itself reports a full volume, takes them at write-out,
 * and returns any it does not need. Blocks are reserved ahead, in batches that grow with the rate
 * of use, so that streaming writes do not wait for a request. Thread-safe.
 */
final class SpacePool {
  /** Minimum reservation: 1 MiB. */
  private static final int STEP_MIN = 256;

  /** Maximum reservation: 64 MiB. */
  private static final int STEP_MAX = 1 << 14;

  /** If a reservation is used up within this time, the next one is larger. */
  private static final long FAST_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static final long SPARE_NANOS = TimeUnit.SECONDS.toNanos(5);
  private static final long RETRY_MILLIS = 100;

  /** Maximum retry delay. Many writers may be polling a metaserver for space on a full volume. */
  private static final ExponentialBackoff BACKOFF_MILLIS =
      new ExponentialBackoff(RETRY_MILLIS, 1_000);

  private final VolumeMeta meta;
  private final int group;
  private final String poolSet;
  private final Duration restMax;
  private final Executor background;
  private final Runnable shortage;
  private final LongSupplier nanoTime;
  private final AbandonedBlocks abandoned;

  /**
   * Unused ranges by start address, with adjacent ranges merged. All belong to {@link #session}.
   */
  @GuardedBy("this")
  private final NavigableMap<Long, Integer> free = new TreeMap<>();

  @GuardedBy("this")
  private @Nullable SessionId session;

  /** Sequence number of the last grant. */
  @GuardedBy("this")
  private long number;

  @GuardedBy("this")
  private long blocks;

  /** Number of unused blocks that are earmarked for writes. */
  @GuardedBy("this")
  private long promised;

  @GuardedBy("this")
  private int step = STEP_MIN;

  @GuardedBy("this")
  private long askedAt;

  @GuardedBy("this")
  private long usedAt;

  @GuardedBy("this")
  private boolean scarce;

  @GuardedBy("this")
  private boolean asking;

  /** Whether a background reservation is queued. */
  @GuardedBy("this")
  private boolean askingLater;

  /**
   * The error with which a writer last gave up. Concurrent waiters reuse it instead of sending
   * their own requests.
   */
  @GuardedBy("this")
  private @Nullable Refusal verdict;

  /** That error applies to writers that started waiting before this time. */
  @GuardedBy("this")
  private long verdictSince;

  /**
   * Creates an empty pool.
   *
   * @param restMax the maximum time until freed blocks are reallocated, and thus how long a writer
   *     waits for them
   * @param shortage notified when a writer waits for blocks that this mount may be holding in
   *     reservations
   */
  SpacePool(
      VolumeMeta meta,
      int group,
      String poolSet,
      Duration restMax,
      Executor background,
      Runnable shortage,
      LongSupplier nanoTime) {
    this.meta = meta;
    this.group = group;
    this.poolSet = poolSet;
    this.restMax = restMax;
    this.background = background;
    this.shortage = shortage;
    this.nanoTime = nanoTime;
    this.abandoned = new AbandonedBlocks(meta, group, nanoTime);
  }

  /**
   * Reserved blocks and the session that owns them.
   *
   * @param number the sequence number of the last grant before they were taken
   */
  record Taken(SessionId session, long number, List<BlockRange> ranges) {
    /**
     * Returns other ranges with the same session and grant number; they must come from this or an
     * earlier take.
     */
    Taken part(List<BlockRange> some) {
      return new Taken(session, number, some);
    }
  }

  /**
   * Earmarks blocks for a write. The caller must then call {@link #take} or {@link #unpromise}.
   *
   * @param inode an inode of the group, on whose behalf blocks are requested
   * @param count the maximum number of blocks
   * @param soon the number of blocks that the rest of the write needs, including these; when space
   *     is scarce nothing is reserved ahead, but these are reserved at once
   * @param behind the address after which the blocks should preferably be placed; 0 for anywhere
   * @return the number earmarked, at least one, so that a volume can be filled to its last block
   * @throws RefusedException ENOSPC if no block is free
   */
  int promise(InodeId inode, int count, int soon, long behind) throws RefusedException {
    Patience patience = new Patience(soon);
    while (true) {
      int here;
      int wanted;
      int needed;
      synchronized (this) {
        dropOfLostSession();
        usedAt = nanoTime.getAsLong();
        long spare = blocks - promised;
        if (verdict != null && verdictSince - patience.begun > 0) {
          if (verdict != Refusal.ENOSPC || spare <= 0) {
            throw new RefusedException(verdict);
          }
          patience.refused = true;
        }
        // To keep transfers large, accept fewer blocks than the page needs only if no more may
        // exist.
        int least = scarce || patience.refused ? 1 : count;
        // Do not earmark blocks whose session may have expired; a response proves that it is alive.
        here = isUnsure() || spare < least ? 0 : (int) Math.min(count, spare);
        if (here == 0 && asking) {
          awaitAnswer();
          continue;
        }
        promised += here;
        boolean few = !scarce && blocks - promised < step / 2;
        if (here > 0 && (asking || askingLater || !few)) {
          return here;
        }
        asking = here == 0;
        askingLater |= here > 0;
        needed = (int) Math.max(1, patience.needed - spare);
        wanted = scarce ? needed : Math.max(needed, nextStep());
      }
      if (here > 0) {
        background.execute(() -> askAhead(inode, wanted));
        return here;
      }
      ask(inode, wanted, needed, behind, patience);
    }
  }

  /**
   * Takes one block on a best-effort basis. Sends at most one request and does not wait for other
   * writers.
   *
   * @param inode an inode of the group, on whose behalf the block is requested
   * @param behind the address after which the block should preferably be placed; 0 for anywhere
   * @return the block, or null if none is available now
   */
  @Nullable Taken spare(InodeId inode, long behind) throws RefusedException {
    Taken here = spare(behind);
    if (here != null) {
      return here;
    }
    try {
      add(meta.reserveSpare(inode, poolSet, behind));
    } catch (RefusedException e) {
      if (isLack(e.refusal()) || isOutage(e.refusal())) {
        return null;
      }
      throw e;
    }
    return spare(behind);
  }

  private synchronized @Nullable Taken spare(long behind) throws RefusedException {
    dropOfLostSession();
    if (isUnsure() || blocks - promised <= 0) {
      return null;
    }
    promised++;
    return take(1, behind);
  }

  /** The deadline and backoff state of one write that waits for space. */
  private final class Patience {
    private final long begun = nanoTime.getAsLong();
    private final long end = begun + restMax.toNanos();

    /**
     * The time at which closed files were reported to the metaservers, which happens only when it
     * might free space.
     */
    private long closesTold;

    /** The time by which those closes have taken effect. */
    private @Nullable Long closesShown;

    private long pauseMillis = RETRY_MILLIS;

    /** The minimum number of blocks to request. */
    private int needed;

    private boolean refused;

    Patience(int needed) {
      this.needed = needed;
    }

    /** Whether a retry may succeed after this error. */
    boolean allows(Refusal refusal) {
      if (refusal == Refusal.SPACE_RESTS) {
        return nanoTime.getAsLong() - end <= 0;
      }
      if (refusal != Refusal.SPACE_HELD_OPEN) {
        return false;
      }
      if (closesShown == null) {
        // Report only once, because other processes close files continuously.
        closesTold = nanoTime.getAsLong();
        boolean some = meta.tellClosed();
        closesShown = nanoTime.getAsLong() + (some ? SpaceClient.CLOSES_SHOW.toNanos() : 0);
      }
      return nanoTime.getAsLong() - closesShown < 0;
    }

    /**
     * Returns a cutoff time: writers that started waiting before it have also waited long enough.
     *
     * @param asked the time of the last rejected request
     */
    long enough(Refusal last, long asked) {
      return switch (last) {
        case SPACE_RESTS -> asked - restMax.toNanos();
        case SPACE_HELD_OPEN -> closesTold;
        default -> asked;
      };
    }

    /** Sleeps with exponential backoff. */
    void pause() throws RefusedException {
      try {
        Thread.sleep(pauseMillis);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new RefusedException(Refusal.EINTR);
      }
      pauseMillis = BACKOFF_MILLIS.after(pauseMillis);
    }
  }

  /**
   * Waits for another writer's in-flight reservation, which requests more than that writer needs.
   * Bounded by the request timeout.
   */
  @GuardedBy("this")
  private void awaitAnswer() throws RefusedException {
    try {
      TimeUnit.MILLISECONDS.timedWait(this, RETRY_MILLIS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new RefusedException(Refusal.EINTR);
    }
  }

  @GuardedBy("this")
  private int nextStep() {
    long now = nanoTime.getAsLong();
    step = now - askedAt < FAST_NANOS ? Math.min(STEP_MAX, step * 2) : Math.max(STEP_MIN, step / 2);
    askedAt = now;
    return step;
  }

  private void askAhead(InodeId inode, int wanted) {
    long behind;
    synchronized (this) {
      askingLater = false;
      if (asking) {
        return; // a writer has already started its own request
      }
      asking = true;
      behind = free.isEmpty() ? 0 : free.lastKey() + free.lastEntry().getValue() - 1;
    }
    try {
      add(meta.reserve(inode, poolSet, wanted, 1, behind));
    } catch (RefusedException e) {
      synchronized (this) {
        scarce = true; // the next writer that needs blocks gets the error
      }
    } finally {
      answered();
    }
  }

  private synchronized void conclude(Refusal why, long since) {
    if (verdict == null || since - verdictSince > 0) {
      verdict = why;
      verdictSince = since;
    }
  }

  /** Whether the error means that fewer blocks are available than were requested. */
  static boolean isLack(Refusal refusal) {
    return refusal == Refusal.ENOSPC
        || refusal == Refusal.SPACE_RESTS
        || refusal == Refusal.SPACE_HELD_OPEN;
  }

  private static boolean isOutage(Refusal refusal) {
    return refusal == Refusal.BUSY
        || refusal == Refusal.TIMED_OUT
        || refusal == Refusal.UNREACHABLE;
  }

  private synchronized void answered() {
    asking = false;
    notifyAll();
  }

  private void ask(InodeId inode, int wanted, int needed, long behind, Patience patience)
      throws RefusedException {
    long begun = nanoTime.getAsLong();
    try {
      add(meta.reserve(inode, poolSet, wanted, needed, behind));
    } catch (RefusedException e) {
      if (e.refusal() == Refusal.SESSION_EXPIRED) {
        patience.pause();
        return; // retried in the next session
      }
      patience.refused = true;
      if (isOutage(e.refusal())) {
        conclude(e.refusal(), begun);
      }
      boolean full = isLack(e.refusal());
      if (full && patience.needed > 1) {
        patience.needed /= 2; // a smaller request may succeed
        return;
      }
      if (!patience.allows(e.refusal())) {
        if (full && needed == 1) {
          conclude(Refusal.ENOSPC, patience.enough(e.refusal(), begun));
        }
        throw full ? new RefusedException(Refusal.ENOSPC) : e;
      }
      shortage.run();
      patience.pause();
    } finally {
      answered();
    }
  }

  /** Adds granted blocks, unless their session has ended while the request was in flight. */
  private synchronized void add(VolumeMeta.Granted granted) {
    if (meta.isOver(granted.session())) {
      return;
    }
    if (session == null || !session.equals(granted.session())) {
      free.clear();
      blocks = 0;
      session = granted.session();
    }
    number = Math.max(number, granted.number());
    scarce = granted.scarce();
    granted.ranges().forEach(this::put);
  }

  @GuardedBy("this")
  private void put(BlockRange range) {
    blocks += range.count();
    long begin = range.address();
    long end = begin + range.count();
    Map.Entry<Long, Integer> before = free.lowerEntry(begin);
    if (before != null && before.getKey() + before.getValue() == begin && fits(before, end)) {
      begin = before.getKey();
    }
    Integer after = free.get(end);
    if (after != null && end + after - begin <= STEP_MAX) {
      free.remove(end);
      end += after;
    }
    free.put(begin, (int) (end - begin));
  }

  /** Limits merging so that range lengths fit in an int. */
  private static boolean fits(Map.Entry<Long, Integer> before, long end) {
    return end - before.getKey() <= STEP_MAX;
  }

  @GuardedBy("this")
  private void dropOfLostSession() {
    if (session != null && meta.isOver(session)) {
      free.clear();
      blocks = 0;
      session = null;
    }
  }

  /** Whether the blocks belong to a session whose lease may have expired. */
  @GuardedBy("this")
  private boolean isUnsure() {
    return session != null && !meta.isCurrent(session);
  }

  /** Releases earmarked blocks that are no longer needed. */
  synchronized void unpromise(int count) {
    promised -= count;
  }

  /**
   * Ensures that earmarked blocks are still reserved, replacing any that were lost with their
   * session.
   *
   * @param inode an inode of the group, on whose behalf blocks are requested
   * @param behind the address after which the blocks should preferably be placed; 0 for anywhere
   * @throws RefusedException if there are no free blocks or no session
   */
  void renewPromised(InodeId inode, long behind) throws RefusedException {
    synchronized (this) {
      dropOfLostSession();
      if (blocks >= promised && !isUnsure()) {
        return;
      }
    }
    // Re-earmark one block: that succeeds only once all other earmarks are covered, and requests no
    // more than they need.
    unpromise(1);
    try {
      promise(inode, 1, 1, behind);
    } catch (RefusedException e) {
      unpromise(-1);
      throw e;
    }
  }

  /**
   * Takes earmarked blocks.
   *
   * @param behind the address after which the blocks should preferably be placed; 0 for anywhere
   * @throws RefusedException SESSION_EXPIRED if the session, and with it the blocks, are lost
   */
  synchronized Taken take(int count, long behind) throws RefusedException {
    promised -= count;
    dropOfLostSession();
    SessionId owner = session;
    if (owner == null || isUnsure() || blocks < count) {
      throw VolumeMeta.sessionLost();
    }
    List<BlockRange> taken = new ArrayList<>();
    int left = count;
    Integer next = behind == 0 ? null : free.get(behind + 1);
    if (next != null) {
      left -= takeFrom(behind + 1, left, taken);
    }
    while (left > 0) {
      left -= takeFrom(bestFor(left), left, taken);
    }
    usedAt = nanoTime.getAsLong();
    return new Taken(owner, number, taken);
  }

  /** Returns blocks that were taken but never written. They become earmarked again. */
  synchronized void putBack(Taken unused) {
    dropOfLostSession();
    for (BlockRange range : unused.ranges()) {
      promised += range.count();
      if (unused.session().equals(session)) {
        put(range);
      }
    }
  }

  /**
   * Returns the address of the shortest range that is long enough, or else of the longest range.
   */
  @GuardedBy("this")
  private long bestFor(int count) {
    long best = 0;
    int length = 0;
    for (Map.Entry<Long, Integer> range : free.entrySet()) {
      int candidate = range.getValue();
      boolean better =
          length < count ? candidate > length : candidate >= count && candidate < length;
      if (better) {
        best = range.getKey();
        length = candidate;
      }
    }
    return best;
  }

  @GuardedBy("this")
  private int takeFrom(long address, int wanted, List<BlockRange> into) {
    int length = free.remove(address);
    int count = Math.min(length, wanted);
    if (length > count) {
      free.put(address + count, length - count);
    }
    blocks -= count;
    into.add(new BlockRange(address, count));
    return count;
  }

  /**
   * Abandons blocks that were taken but not committed. A write to them may still be in flight, so
   * they are quarantined before being returned.
   *
   * @param rest the quarantine period
   */
  void abandon(Taken uncommitted, Duration rest) {
    abandoned.add(uncommitted, rest);
  }

  /** Returns abandoned blocks whose quarantine has expired to the metaserver. */
  void giveBackAbandoned() {
    abandoned.giveBackRested();
  }

  /**
   * Returns blocks that are not earmarked to the metaserver, if space is scarce or the pool is
   * idle.
   *
   * @param all whether to return them unconditionally
   */
  void giveBackSpare(boolean all) {
    synchronized (this) {
      boolean idle = nanoTime.getAsLong() - usedAt > SPARE_NANOS;
      if (asking || !(all || idle || scarce)) {
        return;
      }
      if (idle) {
        step = STEP_MIN;
        scarce = false;
      }
    }
    giveBackUnpromised();
  }

  private void giveBackUnpromised() {
    List<BlockRange> spare = new ArrayList<>();
    SessionId owner;
    long numberMax;
    synchronized (this) {
      dropOfLostSession();
      owner = session;
      numberMax = number;
      if (owner == null || isUnsure()) {
        return;
      }
      while (blocks > promised) {
        takeFrom(free.lastKey(), (int) Math.min(STEP_MAX, blocks - promised), spare);
      }
    }
    if (!spare.isEmpty()) {
      try {
        meta.giveBack(group, owner, numberMax, spare);
      } catch (RefusedException e) {
        // The outcome is unknown, so the blocks must not be used; VolumeMeta.settle retries the
        // request.
      }
    }
  }

  /** Returns the number of reserved, unused blocks. */
  synchronized long blocks() {
    return blocks;
  }
}
