package io.curvefs.client.warmup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupCacheAccess;
import io.curvefs.cache.WarmupHold;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import io.curvefs.client.job.InodeBitmap;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.job.MemoryAllowance;
import io.curvefs.client.warmup.BlockListFetcher.FileBlockHandler;
import io.curvefs.client.warmup.BlockListFetcher.TargetFile;
import io.curvefs.client.warmup.BlockPresencePrefetcher.BlockPresence;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.flow.ByteRateLimiter;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Transfers blocks into cache tiers through a {@link TransferQueue}; a single thread submits them.
 * A file counts as cached when all its blocks are in every required tier. Queued blocks are limited
 * in number, and blocks in flight are limited in bytes across all jobs.
 */
final class BlockWarmer implements BlockListFetcher.FileSink, AutoCloseable {
  /** The heap of a queued block, besides its file's path. */
  private static final int TRANSFER_BYTES = 384;

  private static final long CLOSE_NANOS_MAX = TimeUnit.SECONDS.toNanos(5);

  private final WarmupCacheAccess tiers;
  private final List<PersistentCacheTier> wanted;
  private final boolean isMemcachedOptional;
  private final WarmupShare share;

  /**
   * Whether readers may fetch whole blocks that the job is about to fetch. False if the job is
   * rate-limited.
   */
  private final boolean helpedByReaders;

  private final WarmupHoldLimiter.JobHolds holds;
  private final WarmupHold hold;
  private final InFlightByteLimiter inFlight;
  private final ByteRateLimiter bandwidth;
  private final WarmupResults outcomes;
  private final CancellationToken cancellation;
  private final @Nullable OrderedPrefetchWindow window;
  private final BlockPresencePrefetcher memcached;
  private final TransferQueue transfers;
  private final MemoryAllowance failedMemory;
  private final MemoryAllowance skippedMemory;

  /** Whether the job has stopped waiting for transfers. */
  private volatile boolean closed;

  /** Whether failed files are being retried; their cached blocks have already been counted. */
  private volatile boolean retrying;

  /** Why this pass has given up on an optional memcached, which must not delay every block. */
  private volatile String optionalProblem = "";

  @GuardedBy("this")
  private InodeBitmap failedFiles;

  @GuardedBy("this")
  private InodeBitmap skippedFiles;

  BlockWarmer(
      WarmupCacheAccess tiers,
      WarmupJobRequest request,
      WarmupHoldLimiter.JobHolds holds,
      JobReservation reservation,
      InFlightByteLimiter inFlight,
      ByteRateLimiter bandwidth,
      WarmupResults outcomes,
      CancellationToken cancellation,
      @Nullable OrderedPrefetchWindow window) {
    this.tiers = tiers;
    this.wanted = request.storage().tiers();
    this.isMemcachedOptional = request.optionalTier() != null;
    this.share = request.share();
    this.helpedByReaders = request.bytesPerSecond() == 0;
    this.holds = holds;
    this.hold = holds.hold();
    this.inFlight = inFlight;
    this.bandwidth = bandwidth;
    this.outcomes = outcomes;
    this.cancellation = cancellation;
    this.window = window;
    this.memcached = new BlockPresencePrefetcher(tiers);
    this.transfers = new TransferQueue(reservation, request.threads(), cancellation);
    this.failedMemory = reservation.allowance(WarmupJob.SET_BYTES);
    this.skippedMemory = reservation.allowance(WarmupJob.SET_BYTES);
    this.failedFiles = emptySet(failedMemory);
    this.skippedFiles = emptySet(skippedMemory);
  }

  private static InodeBitmap emptySet(MemoryAllowance memory) {
    memory.close();
    return InodeBitmap.bounded(memory);
  }

  /**
   * Announces upcoming blocks. With an ordered window, a file's blocks are announced only once it
   * is admitted.
   */
  @Override
  public void expect(List<SliceBlockId> blocks) {
    if (window == null) {
      memcached.expect(blocks);
      announceToReaders(blocks);
    }
  }

  private void announceToReaders(List<SliceBlockId> blocks) {
    if (helpedByReaders) {
      tiers.expect(blocks);
    }
  }

  @Override
  public FileBlockHandler begin(TargetFile target) throws InterruptedException {
    cancellation.throwIfCancelled();
    if (window == null) {
      return new FileTransfer(target, null);
    }
    OrderedPrefetchWindow.WindowEntry ahead = window.admit(target);
    return ahead == null ? new OvertakenFile(target) : new FileTransfer(target, ahead);
  }

  /** Starts the pass that retries failed files. */
  synchronized void beginRetryPass() {
    retrying = true;
    failedFiles = emptySet(failedMemory);
    memcached.invalidate();
  }

  /** Starts another pass over all files. */
  synchronized void beginRepeatPass() {
    failedFiles = emptySet(failedMemory);
    skippedFiles = emptySet(skippedMemory);
    retrying = false;
    optionalProblem = "";
    memcached.invalidate();
    tiers.resetJobUsage(hold.job());
  }

  /** Returns the tiers that the job is meant to fill, including an optional one that exists now. */
  List<PersistentCacheTier> targets() {
    return isMemcachedOptional && tiers.exists(PersistentCacheTier.MEMCACHED)
        ? WarmupTierSelection.BOTH.tiers()
        : wanted;
  }

  private List<PersistentCacheTier> activeTargets() {
    return optionalProblem.isEmpty() ? targets() : wanted;
  }

  /** Leaves out the optional tier until the next pass over all files, unless the text is empty. */
  void setOptionalProblem(String problem) {
    optionalProblem = problem;
  }

  String optionalProblem() {
    return optionalProblem;
  }

  /** Whether the last attempt at a file failed or skipped it. */
  synchronized boolean isUncached(InodeId file) {
    return failedFiles.contains(file.value()) || skippedFiles.contains(file.value());
  }

  private synchronized void noteUncached(InodeId file, boolean failed) {
    (failed ? failedFiles : skippedFiles).add(file.value());
  }

  /** Waits until every submitted block is cached or has failed. */
  void finish() throws InterruptedException {
    transfers.finish();
    cancellation.throwIfCancelled(); // blocks were skipped if the job was cancelled
  }

  /**
   * Stops the threads, waiting a limited time for transfers in flight. Blocks that arrive later are
   * not held.
   */
  @Override
  public void close() {
    close(CLOSE_NANOS_MAX);
  }

  void close(long nanosMax) {
    transfers.stop(nanosMax);
    closed = true;
  }

  /** Skips a file that the reader has already passed. */
  private final class OvertakenFile implements FileBlockHandler {
    private final TargetFile target;

    OvertakenFile(TargetFile target) {
      this.target = target;
    }

    @Override
    public void part(FilePart part) {}

    @Override
    public void restart() {}

    @Override
    public void end() {
      outcomes.skipped(target.path(), "read before its turn came");
    }

    @Override
    public void failed(String reason) {
      end();
    }

    @Override
    public void skipped(String reason) {
      end();
    }
  }

  /** A file whose blocks are being transferred. */
  private final class FileTransfer implements FileBlockHandler {
    private final TargetFile target;

    /** The file's entry in the window, or null if there is no window. */
    private final OrderedPrefetchWindow.@Nullable WindowEntry ahead;

    /** Number of blocks in flight, plus one while more may be submitted. */
    @GuardedBy("this")
    private int left = 1;

    /**
     * Number of times the file has changed. Blocks submitted before a change do not count as done.
     */
    @GuardedBy("this")
    private int changes;

    @GuardedBy("this")
    private long bytesDone;

    @GuardedBy("this")
    private @Nullable String failure;

    @GuardedBy("this")
    private @Nullable String skip;

    FileTransfer(TargetFile target, OrderedPrefetchWindow.@Nullable WindowEntry ahead) {
      this.target = target;
      this.ahead = ahead;
    }

    @Override
    public void part(FilePart part) throws InterruptedException {
      List<SliceBlockId> blocks = part.blocks();
      boolean isAllHere = share.bytesOf(part.inode(), part.length()) == part.length();
      if (part.plain() && isAllHere && wanted.contains(PersistentCacheTier.DISK)) {
        tiers.warmWhole(part.file(), part.offset(), blocks);
      }
      if (window != null && ahead != null) {
        window.addBlocks(ahead, blocks);
      }
      memcached.next(blocks);
      if (window != null || part.offset() > 0) { // otherwise already announced with its batch
        announceToReaders(blocks);
      }
      for (SliceBlockId block : blocks) {
        BlockPresence there = inMemcached(block);
        int version;
        synchronized (this) {
          left++;
          version = changes;
        }
        transfers.submit(() -> move(block, there, version), TRANSFER_BYTES + target.path().size());
      }
    }

    private void move(SliceBlockId block, BlockPresence inMemcached, int version) {
      String failed = null;
      String skipped = null;
      int moved = 0;
      try {
        if (!cancellation.isCancelled()) {
          moved = cacheBlock(block, inMemcached);
          done(block.length(), moved, version);
        }
      } catch (IOException e) {
        skipped = WarmupFailureReasons.skipReasonOf(e, retrying);
        failed = skipped == null ? WarmupFailureReasons.of(e) : null;
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      } catch (RuntimeException | Error e) {
        failed = WarmupFailureReasons.of(e);
        throw e;
      } finally {
        try {
          if (moved == 0 && window != null && ahead != null) {
            window.markNotFetched(ahead);
          }
          ended(failed, skipped);
        } finally {
          if (closed) {
            tiers.release(hold.job()); // this block arrived after the job released its holds
          }
        }
      }
    }

    private synchronized void done(int bytes, int moved, int version) {
      int counted = version == changes ? bytes : 0;
      bytesDone += counted;
      outcomes.addDone(counted, moved);
    }

    @Override
    public synchronized void restart() {
      changes++;
      outcomes.subtractDone(bytesDone);
      bytesDone = 0;
    }

    @Override
    public void end() {
      ended(null, null);
    }

    @Override
    public void failed(String reason) {
      ended(reason, null);
    }

    @Override
    public void skipped(String reason) {
      ended(null, reason);
    }

    private void ended(@Nullable String failed, @Nullable String skipped) {
      String failureReason;
      String skipReason;
      long bytes;
      synchronized (this) {
        failure = failure == null ? failed : failure;
        skip = skip == null ? skipped : skip;
        if (--left > 0) {
          return;
        }
        failureReason = failure;
        skipReason = skip;
        bytes = bytesDone;
      }
      if (window != null && ahead != null) {
        window.markTransfersDone(ahead);
      }
      if (cancellation.isCancelled()) {
        return; // the outcome is unknown
      }
      if (failureReason != null || skipReason != null) {
        noteUncached(target.inode(), failureReason != null);
      }
      if (failureReason != null) {
        outcomes.failed(target.failure(failureReason), bytes);
      } else if (skipReason != null) {
        outcomes.skipped(target.path(), skipReason);
      } else {
        outcomes.cached();
      }
    }
  }

  private BlockPresence inMemcached(SliceBlockId block) {
    return activeTargets().contains(PersistentCacheTier.MEMCACHED)
        ? memcached.presenceOf(block)
        : BlockPresence.UNKNOWN;
  }

  /**
   * Caches a block in all target tiers and returns the number of bytes transferred. A failure in
   * one tier does not affect the others.
   */
  private int cacheBlock(SliceBlockId block, BlockPresence inMemcached)
      throws IOException, InterruptedException {
    BlockTransfer transfer = new BlockTransfer(block);
    int charged = !bandwidth.isUnlimited() && isMissing(block, inMemcached) ? block.length() : 0;
    bandwidth.throttle(charged);
    inFlight.acquire(block.length(), cancellation);
    try {
      if (activeTargets().contains(PersistentCacheTier.MEMCACHED)) {
        transfer.toMemcached(inMemcached);
      }
      transfer.toDisk();
    } finally {
      inFlight.release(block.length());
    }
    int moved = transfer.moved;
    IOException failure = transfer.diskFailure;
    if (failure == null && transfer.memcachedFailure != null) {
      if (isMemcachedOptional) {
        optionalProblem = WarmupFailureReasons.of(transfer.memcachedFailure);
      } else {
        failure = transfer.memcachedFailure;
      }
    }
    bandwidth.throttle(Math.max(0, moved - charged)); // the block was evicted after the check
    if (failure != null) {
      outcomes.addDone(0, moved);
      throw failure;
    }
    return moved;
  }

  /** Whether a target tier is known to lack the block. */
  private boolean isMissing(SliceBlockId block, BlockPresence inMemcached) {
    for (PersistentCacheTier tier : activeTargets()) {
      boolean isKnown =
          tier == PersistentCacheTier.MEMCACHED && inMemcached != BlockPresence.UNKNOWN;
      try {
        if (isKnown
            ? inMemcached == BlockPresence.ABSENT
            : tiers.present(tier, List.of(block)).isEmpty()) {
          return true;
        }
      } catch (IOException e) {
        // the transfer reports the tier's failure
      }
    }
    return false;
  }

  /** One block on its way into the tiers, which share one download. */
  private final class BlockTransfer {
    private final SliceBlockId block;
    private boolean needsDisk = wanted.contains(PersistentCacheTier.DISK);
    private int moved;
    private @Nullable IOException diskFailure;
    private @Nullable IOException memcachedFailure;

    BlockTransfer(SliceBlockId block) {
      this.block = block;
    }

    void toMemcached(BlockPresence presence) {
      try {
        if (presence == BlockPresence.THERE) {
          if (!retrying) {
            tiers.recordPresent(block, PersistentCacheTier.MEMCACHED, hold);
          }
        } else if (presence == BlockPresence.ABSENT && !needsDisk) {
          moved = tiers.warmMissing(block, PersistentCacheTier.MEMCACHED, hold);
        } else { // hosts warm their disks with the same files, so an absence is soon outdated
          moved = tiers.warmMemcached(block, hold, this::toDisk);
        }
      } catch (IOException e) {
        memcachedFailure = e;
      }
    }

    /** Only the first call has an effect. */
    void toDisk() {
      if (needsDisk) {
        needsDisk = false;
        try {
          moved = Math.max(moved, holds.warmDisk(block));
        } catch (IOException e) {
          diskFailure = e;
        }
      }
    }
  }
}
