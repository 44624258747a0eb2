package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import io.curvefs.proto.MutateRequest;
import java.util.HashMap;
import java.util.Map;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/**
 * The last mutation of each slot that a leader has refused for good. A refusal has no log entry, so
 * without this record a late delivery of the same request could be applied after its caller saw it
 * fail. Bounded by sessions times slots. Thread-safe.
 */
public final class RecentRefusals {
  /**
   * The hash tells a duplicate from a substitute, which a new worker sends with the same number.
   */
  private record Refusal(long sequence, int requestHash, ErrorCodeException error) {}

  @GuardedBy("this")
  private final Map<Integer, Map<Integer, Refusal>> bySessionAndSlot = new HashMap<>();

  /** Records the refusal of an admitted session's request, unless its caller will retry it. */
  public void record(MutateRequest request, ErrorCodeException error) {
    if (!isFinal(error.errorCode())) {
      return;
    }
    Refusal refusal = new Refusal(request.getSequence(), hash(request), error);
    synchronized (this) {
      bySessionAndSlot
          .computeIfAbsent(request.getTarget().getSession(), session -> new HashMap<>())
          .merge(
              request.getSlot(), refusal, (old, next) -> old.sequence > next.sequence ? old : next);
    }
  }

  /** Whether the caller takes the error to mean that the request has no effect. */
  private static boolean isFinal(ErrorCode error) {
    return switch (error) {
      case INLINE_DECLINED, CHANGED, NOT_RESERVED, SPACE_QUARANTINED, SPACE_HELD_OPEN -> true;
      default -> error.isErrno();
    };
  }

  /** Ignores a lock's grace period and its request for a delegation, which the leader may clear. */
  private static int hash(MutateRequest request) {
    return request.toBuilder().clearLockGraceMillis().clearDelegate().build().hashCode();
  }

  /** Fails if the request was refused before, or is older than one that was. */
  public void requireNotRefused(MutateRequest request) throws ErrorCodeException {
    Refusal last = last(request);
    if (last == null || request.getSequence() > last.sequence) {
      return;
    }
    if (request.getSequence() < last.sequence) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "the slot has moved on");
    }
    if (hash(request) == last.requestHash) {
      throw last.error;
    }
  }

  private synchronized @Nullable Refusal last(MutateRequest request) {
    Map<Integer, Refusal> slots = bySessionAndSlot.get(request.getTarget().getSession());
    return slots == null ? null : slots.get(request.getSlot());
  }

  /** Forgets the sessions that have ended. */
  public synchronized void retainSessions(IntPredicate isAdmitted) {
    bySessionAndSlot.keySet().removeIf(session -> !isAdmitted.test(session));
  }

  public synchronized void removeSession(SessionId session) {
    bySessionAndSlot.remove(session.value());
  }
}
