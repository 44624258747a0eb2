package io.curvefs.client.job;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.job.SharedResource.Need;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;

/**
 * The estimated heap of one growing structure of a job, such as a queue or a set. It ends with the
 * job's {@link JobReservation} at the latest. No method blocks. Thread-safe.
 */
public final class MemoryAllowance implements AutoCloseable {
  private final JobReservation reservation;
  private final long includedBytes;

  @GuardedBy("this")
  private long bytes;

  // Together, these three are the bytes beyond the included ones.
  @GuardedBy("this")
  private long optional;

  @GuardedBy("this")
  private long required;

  @GuardedBy("this")
  private long plan;

  MemoryAllowance(JobReservation reservation, long includedBytes) {
    this.reservation = reservation;
    this.includedBytes = includedBytes;
  }

  /** Adds bytes that only make the job faster, if they fit. */
  public boolean tryAdd(long more) {
    return tryAdd(more, Need.OPTIONAL);
  }

  /** Adds bytes on which the job's result depends, if they fit. */
  public boolean tryRequire(long more) {
    return tryAdd(more, Need.REQUIRED);
  }

  /**
   * Adds bytes without which the job cannot continue.
   *
   * @throws ErrorCodeException ENOMEM, with advice for the user
   */
  public void require(long more) throws ErrorCodeException {
    if (!tryRequire(more)) {
      throw new ErrorCodeException(
          ErrorCode.ENOMEM,
          "the job needs more memory than this mount has for you: run fewer jobs at once, divide"
              + " the work, or mount with a larger -Xmx in CURVEFS_JAVA_FLAGS");
    }
  }

  /** Adds bytes of a rollback's plan, if they fit. See {@link JobBudget}. */
  public synchronized boolean tryAddToPlan(long more) {
    if (bytes + more > reservation.planBytesMax()) {
      return false;
    }
    long missing = missingFor(more);
    if (missing > 0 && reservation.tryGrowPlan(missing)) {
      plan += missing;
    }
    return tryRequire(more);
  }

  @GuardedBy("this")
  private long missingFor(long more) {
    return bytes + more - includedBytes - optional - required - plan;
  }

  private synchronized boolean tryAdd(long more, Need need) {
    long missing = missingFor(more);
    if (missing > 0) {
      if (!reservation.tryGrow(missing, need)) {
        return false;
      }
      if (need == Need.OPTIONAL) {
        optional += missing;
      } else {
        required += missing;
      }
    }
    bytes += more;
    return true;
  }

  /** Sets the size. Growth is as for {@link #tryAdd}. */
  public synchronized boolean tryResize(long size) {
    if (size > bytes) {
      return tryAdd(size - bytes);
    }
    remove(bytes - size);
    return true;
  }

  public synchronized void remove(long less) {
    bytes = Math.max(0, bytes - less);
    long surplus = optional + required + plan - Math.max(0, bytes - includedBytes);
    if (surplus > 0) {
      long ofOptional = Math.min(optional, surplus);
      long ofRequired = Math.min(required, surplus - ofOptional);
      long ofPlan = surplus - ofOptional - ofRequired;
      optional -= ofOptional;
      required -= ofRequired;
      plan -= ofPlan;
      reservation.shrink(ofOptional, ofRequired, ofPlan);
    }
  }

  /** Removes all bytes. The allowance can be used again. */
  @Override
  public synchronized void close() {
    remove(bytes);
  }
}
