package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.BlockRange;
import io.curvefs.space.allocator.SpaceAllocator;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Blocks that this mount has reserved in one Raft group and poolset and not used yet. A writer
 * first earmarks blocks, so that write(2) itself reports a full volume, takes them at write-out,
 * and returns any it does not need. Blocks are reserved ahead, in batches that grow with the rate
 * of use, so that streaming writes do not wait for a request. Thread-safe.
 *
 * <p>When space is scarce, a write requests all its blocks at once and none in advance, so a 0.7
 * MiB file costs 2 log entries instead of 14. Only a large file asks for more, or it would get an
 * extent for each write. It halves a request that gets nothing, so a large write takes the last
 * blocks and returns a short count. Without SPACE_HELD_OPEN, every writer that had recently closed
 * a file would have to retry for a second before it failed.
 */
final class ReservedBlockPool {
  /** Minimum reservation: 1 MiB. */
  private static final int STEP_MIN = 256;

  /** Maximum reservation: 64 MiB. */
  private static final int STEP_MAX = 1 << 14;

  /** If a reservation is used up within this time, the next one is larger. */
  private static final long FAST_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static final long SPARE_NANOS = TimeUnit.SECONDS.toNanos(5);

  /**
   * Windows are kept only this long after a grant has shown that space is not scarce. A writer that
   * waits for them on another mount retries for longer.
   */
  private static final long GRANT_AGE_NANOS_MAX = TimeUnit.SECONDS.toNanos(10);

  private final VolumeMetadataClient meta;
  private final int group;
  private final String poolSet;
  private final Executor background;
  private final SpaceWaiters waiters;
  private final Scheduler scheduler;
  private final LongSupplier nanoTime;
  private final ReservedBlockQuarantine abandoned;

  /** All belong to {@link #session}. */
  @GuardedBy("this")
  private final FreeRanges free;

  /** Unused blocks besides {@link #free}. No earmark relies on them. */
  @GuardedBy("this")
  private final AppendWindows windows;

  @GuardedBy("this")
  private @Nullable SessionId session;

  @GuardedBy("this")
  private long grantedAt;

  /** The last block of the last grant; 0 if there was none. */
  @GuardedBy("this")
  private long grantEnd;

  /** The size of the small files that were written last, as a moving average. */
  @GuardedBy("this")
  private int smallFileBlocks;

  /** Whether the last grant lacked the run for which it was requested. */
  @GuardedBy("this")
  private boolean fragmented;

  /** Sequence number of the last grant. */
  @GuardedBy("this")
  private long number;

  /** Number of unused blocks that are earmarked for writes. */
  @GuardedBy("this")
  private long earmarked;

  @GuardedBy("this")
  private int step = STEP_MIN;

  @GuardedBy("this")
  private long requestedAt;

  @GuardedBy("this")
  private long usedAt;

  @GuardedBy("this")
  private boolean scarce;

  @GuardedBy("this")
  private boolean requestInFlight;

  @GuardedBy("this")
  private boolean prefetchQueued;

  /**
   * @param reclaimWaitMax the maximum time until freed blocks are reallocated, and thus how long a
   *     writer waits for them
   * @param shortage notified when a writer waits for blocks that this mount may be holding in
   *     reservations
   */
  ReservedBlockPool(
      VolumeMetadataClient meta,
      int group,
      String poolSet,
      Duration reclaimWaitMax,
      Executor background,
      Runnable shortage,
      SpaceWaitReporter waits,
      Scheduler scheduler,
      LongSupplier nanoTime) {
    FreeRanges ranges = new FreeRanges(STEP_MAX);
    this.free = ranges;
    this.windows = new AppendWindows(ranges::put);
    this.meta = meta;
    this.group = group;
    this.poolSet = poolSet;
    this.background = background;
    this.waiters =
        new SpaceWaiters(meta, poolSet, reclaimWaitMax, shortage, waits, scheduler, nanoTime);
    this.scheduler = scheduler;
    this.nanoTime = nanoTime;
    this.abandoned = new ReservedBlockQuarantine(meta, group, nanoTime);
  }

  /**
   * Earmarks blocks for a write. The caller must then call {@link #take} or {@link #unearmark}.
   *
   * @param inode an inode of the group, on whose behalf blocks are requested
   * @param count the maximum number of blocks
   * @param totalNeeded the number of blocks that the rest of the write needs, including these; when
   *     space is scarce nothing is reserved ahead, but these are reserved at once
   * @param afterAddress the address after which the blocks should preferably be placed; 0 for
   *     anywhere
   * @param fileBlock the position of the write in its file
   * @return the number earmarked, at least one, so that a volume can be filled to its last block
   * @throws ErrorCodeException ENOSPC if no block is free
   */
  int earmark(InodeId inode, int count, int totalNeeded, long afterAddress, long fileBlock)
      throws ErrorCodeException {
    SpaceWaiters.SpaceWait spaceWait = waiters.new SpaceWait(totalNeeded);
    while (true) {
      int here;
      int wanted;
      int needed;
      int run;
      synchronized (this) {
        dropUnusable();
        usedAt = nanoTime.getAsLong();
        long spare = free.blocks() - earmarked;
        spaceWait.adoptSharedFailure(spare);
        // To keep transfers large, accept fewer blocks than the page needs only if no more may
        // exist.
        int least = scarce || spaceWait.rejected ? 1 : count;
        // Do not earmark blocks whose session may have expired; a response proves that it is alive.
        here = isSessionInDoubt() || spare < least ? 0 : (int) Math.min(count, spare);
        if (here == 0 && requestInFlight) {
          awaitResponse();
          continue;
        }
        earmarked += here;
        boolean few = !scarce && free.blocks() - earmarked < step / 2;
        if (here > 0 && (requestInFlight || prefetchQueued || !few)) {
          return here;
        }
        requestInFlight = here == 0;
        prefetchQueued |= here > 0;
        needed = (int) Math.max(1, spaceWait.needed - spare);

        run = (int) Math.min(STEP_MAX, Math.max(fileBlock + totalNeeded, smallFileBlocks));
        int ahead = fileBlock > SpaceAllocator.SMALL_BLOCKS_MAX ? run : 0;
        wanted = Math.max(needed, scarce ? ahead : nextStep());
      }
      if (here > 0) {
        background.execute(() -> reserveAhead(inode, wanted, run));
        return here;
      }
      reserve(inode, wanted, needed, afterAddress, run, spaceWait);
    }
  }

  /**
   * Takes one block without waiting for space or for other writers.
   *
   * @param inode an inode of the group, on whose behalf the block is requested
   * @param expected the number of blocks that the caller is likely to take, including this one
   * @param afterAddress the address after which the block should preferably be placed; 0 for
   *     anywhere
   * @return the block, or null if the volumes have no free block now
   */
  @Nullable ReservedRanges tryTakeOne(InodeId inode, int expected, long afterAddress)
      throws ErrorCodeException {
    while (true) {
      int wanted;
      synchronized (this) {
        ReservedRanges here = tryTakeOne(afterAddress);
        if (here != null) {
          return here;
        }
        wanted = scarce ? 1 : Math.max(STEP_MIN, Math.min(STEP_MAX, expected));
      }
      try {
        add(meta.reserveSpare(inode, poolSet, wanted, afterAddress));
      } catch (ErrorCodeException e) {
        if (SpaceWaiters.isOutOfSpace(e.errorCode())) {
          return null;
        }
        throw e;
      }
    }
  }

  private synchronized @Nullable ReservedRanges tryTakeOne(long afterAddress)
      throws ErrorCodeException {
    dropUnusable();
    if (isSessionInDoubt() || free.blocks() - earmarked <= 0) {
      return null;
    }
    earmarked++;
    return take(1, afterAddress);
  }

  /**
   * Waits for another writer's in-flight reservation, which requests more than that writer needs.
   * Bounded by the request timeout.
   */
  @GuardedBy("this")
  private void awaitResponse() throws ErrorCodeException {
    try {
      scheduler.waitOn(this, TimeUnit.MILLISECONDS.toNanos(SpaceWaiters.RETRY_MILLIS));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  @GuardedBy("this")
  private int nextStep() {
    long now = nanoTime.getAsLong();
    step =
        now - requestedAt < FAST_NANOS
            ? Math.min(STEP_MAX, step * 2)
            : Math.max(STEP_MIN, step / 2);
    requestedAt = now;
    return step;
  }

  private void reserveAhead(InodeId inode, int wanted, int run) {
    long afterAddress;
    synchronized (this) {
      prefetchQueued = false;
      if (requestInFlight) {
        return; // a writer has already started its own request
      }
      requestInFlight = true;
      afterAddress = run > SpaceAllocator.SMALL_BLOCKS_MAX ? grantEnd : 0;
    }
    try {
      add(meta.reserve(inode, poolSet, wanted, 1, afterAddress, run));
    } catch (ErrorCodeException e) {
      synchronized (this) {
        scarce = true; // the next writer that needs blocks gets the error
      }
    } finally {
      finishRequest();
    }
  }

  private synchronized void finishRequest() {
    requestInFlight = false;
    scheduler.signalAll(this);
  }

  private void reserve(
      InodeId inode,
      int wanted,
      int needed,
      long afterAddress,
      int run,
      SpaceWaiters.SpaceWait spaceWait)
      throws ErrorCodeException {
    long begun = nanoTime.getAsLong();
    try {
      add(meta.reserve(inode, poolSet, wanted, needed, afterAddress, run));
    } catch (ErrorCodeException e) {
      spaceWait.onRefused(e, needed, begun, this::closeWindows);
    } finally {
      finishRequest();
    }
  }

  /** Adds granted blocks, unless their session has ended while the request was in flight. */
  private synchronized void add(VolumeMetadataClient.BlockGrant granted) {
    if (meta.hasEnded(granted.session())) {
      return;
    }
    if (session == null || !session.equals(granted.session())) {
      windows.closeAll();
      free.clear();
      session = granted.session();
    }
    number = Math.max(number, granted.number());
    scarce = granted.scarce();
    fragmented = false;
    grantedAt = nanoTime.getAsLong();
    for (BlockRange range : granted.ranges()) {
      free.put(range);
      grantEnd = range.address() + range.count() - 1;
    }
  }

  /** Returns whether the windows had blocks, which any file may now use. */
  private synchronized boolean closeWindows() {
    long before = free.blocks();
    windows.closeAll();
    return free.blocks() > before;
  }

  @GuardedBy("this")
  private void dropIfSessionEnded() {
    if (session != null && meta.hasEnded(session)) {
      windows.closeAll();
      free.clear();
      session = null;
    }
  }

  /** Gives up the blocks of an ended session, and those on volumes that the mount avoids. */
  @GuardedBy("this")
  private void dropUnusable() {
    dropIfSessionEnded();
    Set<Integer> avoided = meta.avoidedVolumes();
    SessionId owner = session;
    if (owner == null || avoided.isEmpty()) {
      return;
    }
    windows.closeOn(avoided);
    List<BlockRange> unusable = free.takeAllOn(avoided);
    if (!unusable.isEmpty()) {
      abandoned.add(new ReservedRanges(owner, number, unusable), Duration.ZERO);
    }
  }

  /** Whether the blocks belong to a session whose lease may have expired. */
  @GuardedBy("this")
  private boolean isSessionInDoubt() {
    return session != null && !meta.isCurrent(session);
  }

  /** Releases earmarked blocks that are no longer needed. */
  synchronized void unearmark(int count) {
    earmarked -= count;
  }

  /**
   * Ensures that earmarked blocks are still reserved, replacing any that were lost with their
   * session or their volume.
   *
   * @param inode an inode of the group, on whose behalf blocks are requested
   * @param afterAddress the address after which the blocks should preferably be placed; 0 for
   *     anywhere
   * @throws ErrorCodeException if there are no free blocks or no session
   */
  void renewEarmarked(InodeId inode, long afterAddress) throws ErrorCodeException {
    synchronized (this) {
      dropUnusable();
      if (free.blocks() >= earmarked && !isSessionInDoubt()) {
        return;
      }
    }
    // Re-earmark one block: that succeeds only once all other earmarks are covered, and requests no
    // more than they need.
    unearmark(1);
    try {
      earmark(inode, 1, 1, afterAddress, 0);
    } catch (ErrorCodeException e) {
      unearmark(-1);
      throw e;
    }
  }

  /** Keeps the window of a file that is being written, even if it needs no new block. */
  synchronized void keepWindow(InodeId inode) {
    windows.keep(inode, nanoTime.getAsLong());
  }

  /**
   * Tries to reserve a run for a large file or a log, if the pool has only the gaps that it
   * reserved for small files.
   */
  void reserveRun(BlockPlacement next) throws ErrorCodeException {
    int wanted = missingRun(next);
    if (wanted == 0) {
      return;
    }
    try {
      add(meta.reserve(next.inode(), poolSet, wanted, 1, next.afterAddress(), wanted));
    } catch (ErrorCodeException e) {
      if (!SpaceWaiters.isOutOfSpace(e.errorCode())) {
        throw e;
      }
    }
    synchronized (this) {
      fragmented = missingRun(next) > 0;
    }
  }

  /** Returns the length of the run to reserve, or 0 if none is needed or can be expected. */
  private synchronized int missingRun(BlockPlacement next) {
    int left = next.count() - free.lengthAt(next.afterAddress() + 1);
    if (scarce || fragmented || left <= 0 || windows.covers(next)) {
      return 0;
    }
    int window = windows.nextSize(next);
    if (window == 0 && next.isOfSmallFile()) {
      return 0;
    }
    int wanted = Math.min(STEP_MAX, next.count() + window);
    int enough = window > 0 ? wanted : Math.min(wanted, left) / 2;
    return free.lengthAt(free.bestFor(enough)) >= enough && free.blocks() - earmarked >= window
        ? 0
        : wanted;
  }

  /** Like {@link #take(int, long)}, but a log takes from its window, or gets a new one. */
  synchronized ReservedRanges take(BlockPlacement next) throws ErrorCodeException {
    long now = nanoTime.getAsLong();
    if (session != null && !isSessionInDoubt() && windows.covers(next)) {
      earmarked -= next.count();
      return new ReservedRanges(session, number, List.of(windows.take(next, now)));
    }
    int window = scarce ? 0 : windows.nextSize(next);
    windows.close(next.inode());
    ReservedRanges taken = take(next.count(), next.afterAddress(), window);
    if (window > 0) {
      BlockRange last = taken.ranges().get(taken.ranges().size() - 1);
      long end = last.address() + last.count();
      int spare = (int) Math.min(window, free.blocks() - earmarked);
      int count =
          spare > 0 && free.lengthAt(end) > 0 ? free.takeFrom(end, spare, new ArrayList<>()) : 0;
      windows.open(next.inode(), end, count, window, now);
    } else if (next.isOfSmallFile()) {
      smallFileBlocks = (3 * smallFileBlocks + next.count()) / 4;
    }
    return taken;
  }

  /**
   * Takes earmarked blocks.
   *
   * @param afterAddress the address after which the blocks should preferably be placed; 0 for
   *     anywhere
   * @throws ErrorCodeException SESSION_EXPIRED if the session, and with it the blocks, are lost
   */
  synchronized ReservedRanges take(int count, long afterAddress) throws ErrorCodeException {
    return take(count, afterAddress, 0);
  }

  /**
   * @param room the number of free blocks that should follow
   */
  @GuardedBy("this")
  private ReservedRanges take(int count, long afterAddress, int room) throws ErrorCodeException {
    earmarked -= count;
    dropIfSessionEnded();
    SessionId owner = session;
    if (owner == null || isSessionInDoubt() || free.blocks() < count) {
      throw VolumeMetadataClient.sessionLost();
    }
    usedAt = nanoTime.getAsLong();
    return new ReservedRanges(owner, number, free.take(count, afterAddress, room));
  }

  /** Returns blocks that were taken, and that no write can reach. They become earmarked again. */
  synchronized void putBack(ReservedRanges unused) {
    dropIfSessionEnded();
    for (BlockRange range : unused.ranges()) {
      earmarked += range.count();
      if (unused.session().equals(session)) {
        free.put(range);
      }
    }
  }

  /**
   * Abandons blocks that were taken but not committed. A write to them may still be in flight, so
   * they are quarantined before being returned.
   *
   * @param quarantine the quarantine period
   */
  void abandon(ReservedRanges uncommitted, Duration quarantine) {
    abandoned.add(uncommitted, quarantine);
  }

  /** Returns abandoned blocks whose quarantine has expired to the metaserver. */
  void releaseAbandoned() {
    abandoned.releaseExpired();
  }

  /**
   * Returns blocks that are not earmarked to the metaserver, if space is scarce or the pool is
   * idle.
   *
   * @param all whether to return them unconditionally
   */
  void releaseSpare(boolean all) {
    boolean probed = !all && probeForScarcity();
    synchronized (this) {
      windows.closeIdle(nanoTime.getAsLong());
      if (all || scarce) {
        windows.closeAll();
      }
      boolean idle = nanoTime.getAsLong() - usedAt > SPARE_NANOS;
      if (requestInFlight || !(all || idle || probed || scarce)) {
        return;
      }
      if (idle) {
        step = STEP_MIN;
        scarce = false;
      }
    }
    releaseUnearmarked();
  }

  /**
   * Reserves one block if there are windows and the last grant is old. Logs with windows need no
   * grants, and would otherwise not learn that another mount needs the space.
   *
   * @return whether a request was sent
   */
  private boolean probeForScarcity() {
    InodeId inode;
    synchronized (this) {
      inode =
          nanoTime.getAsLong() - grantedAt > GRANT_AGE_NANOS_MAX && !isSessionInDoubt()
              ? windows.latest()
              : null;
    }
    if (inode == null) {
      return false;
    }
    try {
      add(meta.reserveSpare(inode, poolSet, 1, 0));
    } catch (ErrorCodeException e) {
      closeWindows();
    }
    return true;
  }

  private void releaseUnearmarked() {
    List<BlockRange> spare;
    SessionId owner;
    long numberMax;
    synchronized (this) {
      dropIfSessionEnded();
      owner = session;
      numberMax = number;
      if (owner == null || isSessionInDoubt()) {
        return;
      }
      spare = free.takeAllBut(earmarked);
    }
    if (!spare.isEmpty()) {
      try {
        meta.releaseBlocks(group, owner, numberMax, spare);
      } catch (ErrorCodeException e) {
        // The outcome is unknown, so the blocks must not be used;
        // VolumeMetadataClient.resolveInDoubtRequests retries the request.
      }
    }
  }

  /** Returns the number of reserved, unused blocks. */
  synchronized long blocks() {
    return free.blocks() + windows.blocks();
  }

  /**
   * Returns the unused blocks that are likely to be written after these, for their write intent.
   */
  synchronized List<BlockRange> unusedAfter(BlockRange written) {
    return Stream.concat(windows.after(written), free.from(written.address()).limit(STEP_MIN))
        .toList();
  }
}
