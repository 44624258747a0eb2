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
 * Blocks that this mount has reserved in one raft group and pool set and not used yet. Who writes
 * is promised blocks first, so that a full volume is told to write(2), takes them when it writes
 * them out, and puts back what it does not need after all. Reserved is in advance, the more the
 * faster it is used up, so that a stream of writes does not wait for a request. Thread-safe.
 */
final class SpacePool {
  /** What is reserved at least: 1 MiB. */
  private static final int STEP_MIN = 256;

  /** And at most: 64 MiB. */
  private static final int STEP_MAX = 1 << 14;

  /** When blocks were used up faster, more are asked for. */
  private static final long FAST_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static final long SPARE_NANOS = TimeUnit.SECONDS.toNanos(5);
  private static final long RETRY_MILLIS = 100;

  /** Many may wait for space on a full volume, and each asks a metaserver. */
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

  /** By address of the first block; neighbours are one range. All of {@link #session}. */
  @GuardedBy("this")
  private final NavigableMap<Long, Integer> free = new TreeMap<>();

  @GuardedBy("this")
  private @Nullable SessionId session;

  /** Of the last grant. */
  @GuardedBy("this")
  private long number;

  @GuardedBy("this")
  private long blocks;

  /** Of those, the ones that somebody will take. */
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

  /** Somebody is going to ask ahead, when a thread is free. */
  @GuardedBy("this")
  private boolean askingLater;

  /** Why a writer has given up last: those who wait beside it need not find out for themselves. */
  @GuardedBy("this")
  private @Nullable Refusal verdict;

  /** Who began to wait before that has waited long enough for the verdict. */
  @GuardedBy("this")
  private long verdictSince;

  /**
   * @param restMax how long it may take for freed blocks to be given out again: a writer waits so
   *     long for them
   * @param shortage is told that a writer waits for blocks which this mount may have reserved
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
   * Reserved blocks and whose they are.
   *
   * @param number of the last grant before they were taken
   */
  record Taken(SessionId session, long number, List<BlockRange> ranges) {
    /** Some of them, or of what was taken before. */
    Taken part(List<BlockRange> some) {
      return new Taken(session, number, some);
    }
  }

  /**
   * Sets blocks aside for a write; {@link #take} or {@link #unpromise} follows.
   *
   * @param inode of the group, in whose name is asked
   * @param count how many at most
   * @param soon how many the rest of the write needs, these among them: where space is scarce
   *     nobody gets blocks in advance, but all of these at once
   * @param behind address of the block behind which they are best; 0: anywhere
   * @return how many, at least one: so a full volume is written to its last block
   * @throws RefusedException ENOSPC: not one is free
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
        // Fewer than a page needs only where there may be no more, for the sake of few transfers.
        int least = scarce || patience.refused ? 1 : count;
        // What may be lost is not promised: an answer proves that the session goes on.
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
   * Takes one block for who can do without. Asks once at most, and waits for nobody.
   *
   * @param inode of the group, in whose name is asked
   * @param behind as above
   * @return null: there is none now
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

  /** How long one write waits for space. */
  private final class Patience {
    private final long begun = nanoTime.getAsLong();
    private final long end = begun + restMax.toNanos();

    /** When the metaservers were told of closed files: once that might help. */
    private long closesTold;

    /** When they are known to be closed. */
    private @Nullable Long closesShown;

    private long pauseMillis = RETRY_MILLIS;

    /** So many blocks are asked for, or none. */
    private int needed;

    private boolean refused;

    Patience(int needed) {
      this.needed = needed;
    }

    /** Whether another try may bring what this one has not. */
    boolean allows(Refusal refusal) {
      if (refusal == Refusal.SPACE_RESTS) {
        return nanoTime.getAsLong() - end <= 0;
      }
      if (refusal != Refusal.SPACE_HELD_OPEN) {
        return false;
      }
      if (closesShown == null) {
        // Once: others close files all the time.
        closesTold = nanoTime.getAsLong();
        boolean some = meta.tellClosed();
        closesShown = nanoTime.getAsLong() + (some ? SpaceClient.CLOSES_SHOW.toNanos() : 0);
      }
      return nanoTime.getAsLong() - closesShown < 0;
    }

    /**
     * Who began to wait before this has waited long enough as well.
     *
     * @param asked when the last refusal was asked for
     */
    long enough(Refusal last, long asked) {
      return switch (last) {
        case SPACE_RESTS -> asked - restMax.toNanos();
        case SPACE_HELD_OPEN -> closesTold;
        default -> asked;
      };
    }

    /** Longer each time. */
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

  /** Somebody asks already, and for more than the own need. Ends within the bound of a request. */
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
        return; // a writer could not wait until this began
      }
      asking = true;
      behind = free.isEmpty() ? 0 : free.lastKey() + free.lastEntry().getValue() - 1;
    }
    try {
      add(meta.reserve(inode, poolSet, wanted, 1, behind));
    } catch (RefusedException e) {
      synchronized (this) {
        scarce = true; // a writer that needs some will hear why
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

  /** Whether there are fewer blocks than were asked for. */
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
        return; // asked again in the next session
      }
      patience.refused = true;
      if (isOutage(e.refusal())) {
        conclude(e.refusal(), begun);
      }
      boolean full = isLack(e.refusal());
      if (full && patience.needed > 1) {
        patience.needed /= 2; // there may be some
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

  /** An answer that took so long that its session is over brings nothing. */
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

  /** Ranges stay shorter than an int can count. */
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

  /** Whether the blocks are of a session whose lease may have run out. */
  @GuardedBy("this")
  private boolean isUnsure() {
    return session != null && !meta.isCurrent(session);
  }

  /** So many promised blocks are not needed after all. */
  synchronized void unpromise(int count) {
    promised -= count;
  }

  /**
   * Makes sure of what was promised: blocks that are lost with their session are reserved anew.
   *
   * @param inode of the group, in whose name is asked
   * @param behind as above
   * @throws RefusedException when there are none, or no session
   */
  void renewPromised(InodeId inode, long behind) throws RefusedException {
    synchronized (this) {
      dropOfLostSession();
      if (blocks >= promised && !isUnsure()) {
        return;
      }
    }
    // Is not kept before all others can be. One is promised anew: that asks for no more than those.
    unpromise(1);
    try {
      promise(inode, 1, 1, behind);
    } catch (RefusedException e) {
      unpromise(-1);
      throw e;
    }
  }

  /**
   * Takes promised blocks.
   *
   * @param behind address of the block behind which they are best; 0: anywhere
   * @throws RefusedException SESSION_EXPIRED when the session is lost, and the blocks with it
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

  /** Takes back blocks that were taken and never written to; they are promised again. */
  synchronized void putBack(Taken unused) {
    dropOfLostSession();
    for (BlockRange range : unused.ranges()) {
      promised += range.count();
      if (unused.session().equals(session)) {
        put(range);
      }
    }
  }

  /** The shortest range that is long enough, else the longest. */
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
   * Blocks that were taken and not committed. A write of them may still be under way, so they rest
   * before they are given back.
   *
   * @param rest how long
   */
  void abandon(Taken uncommitted, Duration rest) {
    abandoned.add(uncommitted, rest);
  }

  /** Gives back to the metaserver what has been abandoned long enough. */
  void giveBackAbandoned() {
    abandoned.giveBackRested();
  }

  /**
   * Gives back to the metaserver what is not promised, when it is scarce or nobody has used any for
   * a while.
   *
   * @param all in any case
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
        // They may be given back or not, so nobody may use them; VolumeMeta.settle sees to it.
      }
    }
  }

  /** Blocks that are reserved and not used. */
  synchronized long blocks() {
    return blocks;
  }
}
