package io.curvefs.client.meta.locks;

import io.curvefs.proto.MutateRequest;
import io.curvefs.runtime.rpc.Deadline;
import org.jspecify.annotations.Nullable;

/**
 * How the leader treats a request for a contended lock.
 *
 * @param yields whether it is denied during the turn of a queued waiter
 * @param grace when the leader checks a denied request once more; null to deny it at once
 */
public record LockContention(boolean yields, @Nullable Deadline grace) {
  public static final LockContention IMMEDIATE = new LockContention(false, null);
  public static final LockContention YIELDING = new LockContention(true, null);

  MutateRequest.Builder newRequest() {
    return MutateRequest.newBuilder()
        .setLockYields(yields)
        .setLockGraceMillis(grace == null ? 0 : (int) Math.max(0, grace.left().toMillis()));
  }
}
