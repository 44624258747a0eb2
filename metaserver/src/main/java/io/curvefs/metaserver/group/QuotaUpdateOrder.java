package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Keeps a late delivery of a quota update from replacing a newer one. Invariant: within a term, the
 * updates from one group enter the log in the order of the states from which they were planned.
 * Thread-safe.
 */
public final class QuotaUpdateOrder {
  @GuardedBy("this")
  private final Map<Integer, Long> newestIndexes = new HashMap<>();

  /** Rejects all further updates from groups whose descendant is sending one. */
  public synchronized void retire(List<Integer> ancestors) {
    ancestors.forEach(group -> newestIndexes.put(group, Long.MAX_VALUE));
  }

  /**
   * Proposes an update, unless its group has sent one from a later state.
   *
   * @param propose must not block
   */
  public synchronized <T> CompletableFuture<T> admit(
      int sourceGroup, long sourceIndex, Supplier<CompletableFuture<T>> propose) {
    if (newestIndexes.merge(sourceGroup, sourceIndex, Math::max) > sourceIndex) {
      return RpcErrors.failedWith(ErrorCode.CHANGED, "a later quota update has arrived");
    }
    return propose.get();
  }
}
