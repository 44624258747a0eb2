package io.curvefs.metaserver.transaction;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Blocks on response futures that enforce their own deadline. */
final class GroupResponseWaiter {
  private GroupResponseWaiter() {}

  /**
   * Waits for another group's response. A timeout or leader change is thrown as a {@link
   * ErrorCodeException}.
   */
  static <T> T awaitRemote(Scheduler scheduler, CompletableFuture<T> response)
      throws ErrorCodeException {
    try {
      return awaitLocal(scheduler, response);
    } catch (NotLeaderException e) {
      throw new ErrorCodeException(
          ErrorCode.BUSY, "a leader change is in progress, or the metaserver is stopping");
    }
  }

  /**
   * Waits for the response of the local group, whose leadership this server may lose in the
   * meantime.
   *
   * @throws NotLeaderException also if this server is stopping; the outcome is unknown
   */
  static <T> T awaitLocal(Scheduler scheduler, CompletableFuture<T> response)
      throws ErrorCodeException, NotLeaderException {
    try {
      return scheduler.await(response);
    } catch (ExecutionException e) {
      Throwable cause = RpcErrors.unwrap(e);
      if (cause instanceof ErrorCodeException refused) {
        throw refused;
      }
      if (cause instanceof NotLeaderException notLeader) {
        throw notLeader;
      }
      throw new IllegalStateException(cause);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new NotLeaderException(null);
    }
  }
}
