package io.curvefs.client.quota;

import io.curvefs.client.meta.QuotaClient;
import io.curvefs.id.InodeId;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;

/**
 * Waits while the metaservers hand quotas down their trees. That work hops between raft groups,
 * which answer at different moments, so one look that finds none proves nothing.
 */
public final class Counting {
  public static final Duration BETWEEN_LOOKS = Duration.ofMillis(100);

  /** Looks in a row without work after which sums that still change are the doing of writers. */
  static final int IDLE_LOOKS_MAX = 20;

  /** Looks in a row with work and equal sums after which it is taken to stand still. */
  static final int STALLED_LOOKS_MAX = 600;

  private Counting() {}

  /** One look at all quotas. */
  @FunctionalInterface
  public interface Look {
    QuotaClient.Counted take() throws IOException;
  }

  /** Is told how far it is, and lets {@link #BETWEEN_LOOKS} pass. */
  @FunctionalInterface
  public interface Pause {
    void after(Map<InodeId, QuotaUse> uses) throws IOException;
  }

  /**
   * What the trees have, once all is counted.
   *
   * @throws IOException also when the count has stood still for a minute
   */
  public static Map<InodeId, QuotaUse> await(Look look, Pause pause) throws IOException {
    QuotaClient.Counted last = look.take();
    int idle = 0;
    int stalled = 0;
    while (stalled < STALLED_LOOKS_MAX) {
      pause.after(last.uses());
      QuotaClient.Counted now = look.take();
      boolean isEqual = now.uses().equals(last.uses());
      idle = now.isRecounting() || last.isRecounting() ? 0 : idle + 1;
      if (idle >= (isEqual ? 1 : IDLE_LOOKS_MAX)) {
        return now.uses();
      }
      stalled = isEqual ? stalled + 1 : 0;
      last = now;
    }
    throw new IOException(
        "the metaservers are still counting, but no total has changed for a minute;"
            + " counting continues in the background: 'curvefs quota list' shows its progress,"
            + " 'curvefs cluster' the health of the servers");
  }
}
