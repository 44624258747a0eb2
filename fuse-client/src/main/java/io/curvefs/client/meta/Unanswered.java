package io.curvefs.client.meta;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReturnBlocks;
import java.util.ArrayDeque;
import java.util.Deque;
import org.jspecify.annotations.Nullable;

/**
 * Requests that reserve blocks or give some back, and were not answered in time. What they have
 * reserved, or have not given back, would be nobody's for as long as the session lasts. So each
 * keeps its slot, and is sent again with its number until there is an answer: the first one, if
 * there was one. Thread-safe.
 */
final class Unanswered {
  /** Of the slots that a session has in a group; more wait for the session's end. */
  private static final int REQUESTS_MAX = 128;

  @GuardedBy("this")
  private final Deque<Request> requests = new ArrayDeque<>();

  /** A request, and the slot that it keeps. */
  record Request(
      GroupId group,
      SessionKeeper.ClientSession session,
      SessionSlots.Slot slot,
      MutateRequest message) {
    void giveSlot() {
      session.slots(group).give(slot);
    }
  }

  /** Whether a failure says nothing of what has become, or will become, of the request. */
  static boolean isNoAnswer(RefusedException failure) {
    return switch (failure.refusal()) {
      case TIMED_OUT, UNREACHABLE, BUSY, EINTR -> true;
      default -> false;
    };
  }

  /** Keeps the request with its slot, if it is of that kind and there are not too many. */
  synchronized boolean keep(Request request) {
    boolean aboutBlocks = request.message.hasReserve() || request.message.hasReturnBlocks();
    if (!aboutBlocks || requests.size() == REQUESTS_MAX) {
      return false;
    }
    requests.add(request.message.hasReserve() ? withoutReserving(request) : request);
    return true;
  }

  /** Tells what the first attempt has reserved; if nothing yet, then nothing ever. */
  private static Request withoutReserving(Request request) {
    return new Request(
        request.group,
        request.session,
        request.slot,
        request.message.toBuilder().setReturnBlocks(ReturnBlocks.getDefaultInstance()).build());
  }

  /** The one that has waited longest, which is not waiting then; null: none is. */
  synchronized @Nullable Request next() {
    return requests.poll();
  }
}
