package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReturnBlocks;
import java.util.ArrayDeque;
import java.util.Deque;
import org.jspecify.annotations.Nullable;

/**
 * Queues requests to reserve or return blocks that timed out. Their blocks would otherwise leak
 * until the session ends. Each request keeps its slot and is resent with the same sequence number
 * until a response arrives; if the original was executed, that is the original response.
 * Thread-safe.
 */
final class BlockReservationRetryQueue {
  /**
   * Limits how many of a session's slots in a group are tied up. The blocks of further requests are
   * freed when the session ends.
   */
  private static final int REQUESTS_MAX = 128;

  @GuardedBy("this")
  private final Deque<SlottedRequest> requests = new ArrayDeque<>();

  /** A request and the slot that it occupies. */
  record SlottedRequest(
      RaftGroupId group,
      SessionKeeper.ClientSession session,
      SessionRequestSlots.RequestSlot slot,
      MutateRequest message) {
    void releaseSlot() {
      session.slots(group).release(slot);
    }
  }

  /**
   * Queues the request with its slot, if it reserves or returns blocks and the queue is not full.
   */
  synchronized boolean offer(SlottedRequest request) {
    boolean aboutBlocks = request.message.hasReserve() || request.message.hasReturnBlocks();
    if (!aboutBlocks || requests.size() == REQUESTS_MAX) {
      return false;
    }
    requests.add(request.message.hasReserve() ? withoutReserving(request) : request);
    return true;
  }

  /**
   * Turns a reservation into a no-op with the same sequence number. Its response shows what the
   * first attempt reserved, and it prevents a delayed first attempt from reserving anything.
   */
  private static SlottedRequest withoutReserving(SlottedRequest request) {
    return new SlottedRequest(
        request.group,
        request.session,
        request.slot,
        request.message.toBuilder().setReturnBlocks(ReturnBlocks.getDefaultInstance()).build());
  }

  /** Removes and returns the oldest request, or null if there is none. */
  synchronized @Nullable SlottedRequest next() {
    return requests.poll();
  }
}
