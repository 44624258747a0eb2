package io.curvefs.client.control.warmup;

/** The lifecycle state of a warmup job. */
public enum WarmupJobState {
  WAITING,
  /** Counting files and bytes from metadata. */
  COUNTING,
  RUNNING,
  /** Retrying the files that failed. */
  RETRYING,
  /** Every file is cached, failed or skipped. */
  DONE,
  /** Not started, because the data does not fit in the cache. */
  REFUSED,
  CANCELLED,
  /** Stopped by an internal error or a full disk; the message says which. */
  BROKEN;

  public boolean isEnd() {
    return switch (this) {
      case WAITING, COUNTING, RUNNING, RETRYING -> false;
      case DONE, REFUSED, CANCELLED, BROKEN -> true;
    };
  }
}
