package io.curvefs.runtime.rpc;

import com.google.protobuf.MessageLite;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** Sends requests to any number of servers. Thread-safe. */
public interface RpcTransport extends AutoCloseable {
  /** Returns the scheduler of the sending process, on whose clock the timeouts expire. */
  Scheduler scheduler();

  /**
   * Sends a request to one server.
   *
   * @param replyType the method's reply type; a mismatch fails at the first call
   * @param timeout the maximum time to wait
   * @return the reply; fails with {@link NotLeaderException} or with a {@link
   *     io.curvefs.error.ErrorCodeException}: TIMED_OUT if the request may have been executed,
   *     UNREACHABLE if it was not sent, or the server's error
   */
  <T extends MessageLite> CompletableFuture<T> call(
      HostPort address,
      RpcMethod method,
      MessageLite request,
      Class<T> replyType,
      Duration timeout);

  @Override
  void close();
}
