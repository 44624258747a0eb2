package io.curvefs.cli.quota;

import io.curvefs.client.meta.usage.QuotaClient.QuotaUsageReport;
import io.curvefs.id.InodeId;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;

/**
 * Waits while the metaservers propagate quotas down their trees. That work moves between Raft
 * groups, which respond at different times, so a single poll that finds no work is not conclusive.
 */
public final class QuotaCountWaiter {
  public static final Duration POLL_INTERVAL = Duration.ofMillis(100);

  /**
   * After this many consecutive polls without counting work, changing totals are attributed to
   * writers.
   */
  static final int IDLE_POLLS_MAX = 20;

  /**
   * After this many consecutive polls with counting work but unchanged totals, counting is
   * considered stalled.
   */
  static final int STALLED_POLLS_MAX = 600;

  private QuotaCountWaiter() {}

  /** Fetches the usage of all quotas. */
  @FunctionalInterface
  public interface UsagePoll {
    QuotaUsageReport fetch() throws IOException;
  }

  /** Receives the progress, and sleeps for {@link #POLL_INTERVAL}. */
  @FunctionalInterface
  public interface PollDelay {
    void after(Map<InodeId, QuotaUse> uses) throws IOException;
  }

  /**
   * Waits until counting has finished, and returns the usage of each quota.
   *
   * @throws IOException also if counting has stalled for a minute
   */
  public static Map<InodeId, QuotaUse> await(UsagePoll poll, PollDelay pause) throws IOException {
    QuotaUsageReport last = poll.fetch();
    int idle = 0;
    int stalled = 0;
    while (stalled < STALLED_POLLS_MAX) {
      pause.after(last.uses());
      QuotaUsageReport now = poll.fetch();
      boolean isEqual = now.uses().equals(last.uses());
      idle = now.isRecounting() || last.isRecounting() ? 0 : idle + 1;
      if (idle >= (isEqual ? 1 : IDLE_POLLS_MAX)) {
        return now.uses();
      }
      stalled = isEqual ? stalled + 1 : 0;
      last = now;
    }
    throw stalled();
  }

  /** Returns roughly how many inodes do not count for their owners yet, and 0 if exactly none. */
  @FunctionalInterface
  interface RemainderPoll {
    long fetch() throws IOException;
  }

  /** Like {@link PollDelay}. */
  @FunctionalInterface
  interface RemainderDelay {
    void after(long inodes) throws IOException;
  }

  /** Waits until all inodes count for their owners. That work stays within each Raft group. */
  static void awaitOwners(RemainderPoll poll, RemainderDelay pause) throws IOException {
    long left = poll.fetch();
    for (int stalled = 0; left > 0; ) {
      if (stalled == STALLED_POLLS_MAX) {
        throw stalled();
      }
      pause.after(left);
      long now = poll.fetch();
      stalled = now == left ? stalled + 1 : 0;
      left = now;
    }
  }

  private static IOException stalled() {
    return new IOException(
        "the metaservers are still counting, but no total has changed for a minute;"
            + " counting continues in the background: 'curvefs quota list' shows its progress,"
            + " 'curvefs cluster' the health of the servers");
  }
}
