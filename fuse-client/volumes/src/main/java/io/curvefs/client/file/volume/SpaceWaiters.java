package io.curvefs.client.file.volume;

import io.curvefs.client.meta.session.BlockReservationClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.flow.ExponentialBackoff;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/** Decides whether the writers of one pool retry a refused reservation or fail. Thread-safe. */
final class SpaceWaiters {
  static final long RETRY_MILLIS = 100;

  /** Maximum retry delay. Many writers may be polling a metaserver for space on a full volume. */
  private static final ExponentialBackoff BACKOFF_MILLIS =
      new ExponentialBackoff(RETRY_MILLIS, 1_000);

  private final VolumeMetadataClient meta;
  private final String poolSet;
  private final Duration reclaimWaitMax;
  private final Runnable shortage;
  private final SpaceWaitReporter waits;
  private final Scheduler scheduler;
  private final LongSupplier nanoTime;
  private final AtomicReference<@Nullable Failure> sharedFailure = new AtomicReference<>();

  private volatile @Nullable CloseReport lastCloseReport;

  /**
   * A report of closed files to the metaservers, which is sent only when it might free space.
   *
   * @param effectiveAt the time by which those closes have taken effect
   */
  private record CloseReport(long sentAt, long effectiveAt) {}

  /**
   * The error with which a writer last gave up. Writers that started waiting before the cutoff
   * reuse it instead of sending their own requests.
   */
  private record Failure(ErrorCode error, long cutoff) {}

  SpaceWaiters(
      VolumeMetadataClient meta,
      String poolSet,
      Duration reclaimWaitMax,
      Runnable shortage,
      SpaceWaitReporter waits,
      Scheduler scheduler,
      LongSupplier nanoTime) {
    this.meta = meta;
    this.poolSet = poolSet;
    this.reclaimWaitMax = reclaimWaitMax;
    this.shortage = shortage;
    this.waits = waits;
    this.scheduler = scheduler;
    this.nanoTime = nanoTime;
  }

  /** The deadline and backoff state of one write that waits for space. */
  final class SpaceWait {
    private final long begun = nanoTime.getAsLong();
    private final long end = begun + reclaimWaitMax.toNanos();

    private @Nullable CloseReport closeReport;
    private long pauseMillis = RETRY_MILLIS;

    /** The minimum number of blocks to request. */
    int needed;

    boolean rejected;

    SpaceWait(int needed) {
      this.needed = needed;
    }

    /** Whether a retry may succeed after this error. */
    private boolean shouldRetry(ErrorCode refusal) {
      if (refusal == ErrorCode.SPACE_QUARANTINED) {
        return nanoTime.getAsLong() - end <= 0;
      }
      if (refusal != ErrorCode.SPACE_HELD_OPEN) {
        return false;
      }
      return nanoTime.getAsLong() - closeReport().effectiveAt < 0;
    }

    /**
     * Reports closed files only once, because other processes close files continuously. Another
     * writer's report serves too, if it was sent after this write began.
     */
    private CloseReport closeReport() {
      CloseReport report = closeReport != null ? closeReport : lastCloseReport;
      if (report == null || (closeReport == null && report.sentAt - begun <= 0)) {
        long sentAt = nanoTime.getAsLong();
        long delay =
            meta.reportClosedFiles() ? BlockReservationClient.CLOSE_PROPAGATION_DELAY.toNanos() : 0;
        report = new CloseReport(sentAt, nanoTime.getAsLong() + delay);
        lastCloseReport = report;
      }
      closeReport = report;
      return report;
    }

    /**
     * Returns a cutoff time: writers that started waiting before it have also waited long enough.
     *
     * @param requestedAt the time of the last rejected request
     */
    private long failureCutoff(ErrorCode last, long requestedAt) {
      return switch (last) {
        case SPACE_QUARANTINED -> requestedAt - reclaimWaitMax.toNanos();
        case SPACE_HELD_OPEN -> closeReport().sentAt;
        default -> requestedAt;
      };
    }

    /** Sleeps with exponential backoff. */
    void pause() throws ErrorCodeException {
      scheduler.pause(Duration.ofMillis(pauseMillis));
      if (Thread.currentThread().isInterrupted()) {
        throw new ErrorCodeException(ErrorCode.EINTR);
      }
      pauseMillis = BACKOFF_MILLIS.after(pauseMillis);
    }

    /** Fails if another writer has already waited long enough for this one too. */
    void adoptSharedFailure(long spareBlocks) throws ErrorCodeException {
      Failure shared = sharedFailure.get();
      if (shared != null && shared.cutoff - begun > 0) {
        if (shared.error != ErrorCode.ENOSPC || spareBlocks <= 0) {
          throw new ErrorCodeException(shared.error);
        }
        rejected = true;
      }
    }

    /** Returns, possibly after a pause, if the writer should try again. */
    void onRefused(
        ErrorCodeException e, int requested, long requestedAt, BooleanSupplier closeWindows)
        throws ErrorCodeException {
      if (e.errorCode() == ErrorCode.SESSION_EXPIRED) {
        pause();
        return; // retried in the next session
      }
      rejected = true;
      if (isOutage(e.errorCode())) {
        shareFailure(e.errorCode(), requestedAt);
      }
      boolean full = isOutOfSpace(e.errorCode());
      if (full && closeWindows.getAsBoolean()) {
        return;
      }
      if (full && needed > 1) {
        needed /= 2; // a smaller request may succeed
        return;
      }
      if (!shouldRetry(e.errorCode())) {
        if (full && requested == 1) {
          shareFailure(ErrorCode.ENOSPC, failureCutoff(e.errorCode(), requestedAt));
        }
        throw full ? new ErrorCodeException(ErrorCode.ENOSPC) : e;
      }
      shortage.run();
      pause();
      if (e.errorCode() == ErrorCode.SPACE_QUARANTINED) {
        waits.record(poolSet, begun);
      }
    }
  }

  private void shareFailure(ErrorCode why, long since) {
    sharedFailure.updateAndGet(
        last -> last == null || since - last.cutoff > 0 ? new Failure(why, since) : last);
  }

  /** Whether the error means that fewer blocks are available than were requested. */
  static boolean isOutOfSpace(ErrorCode refusal) {
    return refusal == ErrorCode.ENOSPC
        || refusal == ErrorCode.SPACE_QUARANTINED
        || refusal == ErrorCode.SPACE_HELD_OPEN;
  }

  private static boolean isOutage(ErrorCode refusal) {
    return refusal == ErrorCode.BUSY
        || refusal == ErrorCode.TIMED_OUT
        || refusal == ErrorCode.UNREACHABLE;
  }
}
