package io.curvefs.runtime.rpc;

import com.google.protobuf.MessageLite;
import java.util.concurrent.CompletableFuture;

/** Handles the requests that a server receives. */
@FunctionalInterface
public interface RpcHandler {
  /**
   * Executes a request. Called on an I/O thread, so it must not block. Thread-safe.
   *
   * @param deadline when the caller times out; work that has not started by then can be skipped
   * @return the reply, or a future failed with an error code (see {@link RpcErrors}); any other
   *     failure is reported as an internal error
   */
  CompletableFuture<? extends MessageLite> handle(
      RpcMethod method, MessageLite request, Deadline deadline);
}
