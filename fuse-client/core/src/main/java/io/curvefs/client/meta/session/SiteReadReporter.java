package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.proto.SiteReads;
import java.util.function.Supplier;

/**
 * Turns a worker's read counters into the increments that its heartbeats carry, so that the
 * coordinator keeps only one sum for each site. Thread-safe.
 */
final class SiteReadReporter {
  private volatile Supplier<SiteReads> counters = SiteReads::getDefaultInstance;

  @GuardedBy("this")
  private SiteReads reported = SiteReads.getDefaultInstance();

  void follow(Supplier<SiteReads> source) {
    counters = source;
  }

  /** Returns the bytes that were read since the previous call. */
  synchronized SiteReads take() {
    SiteReads before = reported;
    reported = counters.get();
    return minus(reported, before);
  }

  /** Includes an increment that could not be delivered in the next one. */
  synchronized void putBack(SiteReads increment) {
    reported = minus(reported, increment);
  }

  private static SiteReads minus(SiteReads all, SiteReads part) {
    return SiteReads.newBuilder()
        .setPrimaryBytes(all.getPrimaryBytes() - part.getPrimaryBytes())
        .setReplicaBytes(all.getReplicaBytes() - part.getReplicaBytes())
        .setCacheBytes(all.getCacheBytes() - part.getCacheBytes())
        .build();
  }
}
