package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.metrics.TierTrace;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Waits for RPC responses. No timeout is needed here because each request has its own deadline. */
public final class RpcFutures {
  private RpcFutures() {}

  @CanIgnoreReturnValue
  public static <T> T await(Scheduler scheduler, CompletableFuture<T> answer)
      throws ErrorCodeException {
    long began = scheduler.nanoTime();
    try {
      return scheduler.await(answer);
    } catch (ExecutionException e) {
      Throwable cause = RpcErrors.unwrap(e);
      if (cause instanceof ErrorCodeException refused) {
        throw refused;
      }
      throw new IllegalStateException(cause);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    } finally {
      TierTrace.current().waitedForMetadata(scheduler.nanoTime() - began);
    }
  }
}
