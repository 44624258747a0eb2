package io.curvefs.metaserver.transaction;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.rpc.NotLeaderException;
import io.curvefs.rpc.RefusalReply;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Blocks on response futures that enforce their own deadline. */
final class Waiting {
  private Waiting() {}

  /**
   * Waits for another group's response. A timeout or leader change is thrown as a {@link
   * RefusedException}.
   */
  static <T> T refusing(CompletableFuture<T> answer) throws RefusedException {
    try {
      return answer(answer);
    } catch (NotLeaderException e) {
      throw new RefusedException(
          Refusal.BUSY, "a leader change is in progress, or the metaserver is stopping");
    }
  }

  /**
   * Waits for the response of the local group, whose leadership this server may lose in the
   * meantime.
   *
   * @throws NotLeaderException also if this server is stopping; the outcome is unknown
   */
  static <T> T answer(CompletableFuture<T> answer) throws RefusedException, NotLeaderException {
    try {
      return answer.get();
    } catch (ExecutionException e) {
      Throwable cause = RefusalReply.unwrap(e);
      if (cause instanceof RefusedException refused) {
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
