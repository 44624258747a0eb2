package io.curvefs.rpc;

import com.google.protobuf.MessageLite;
import io.curvefs.access.Tls;
import io.curvefs.error.RefusedException;
import java.net.InetAddress;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.SSLEngine;

/** Who comes in at a server's port, and how. Concurrent: yes. Called on I/O threads. */
public interface Door {
  /** For a connection that begins with TLS. */
  SSLEngine tls();

  /** A connection has begun. */
  Visit visit(InetAddress from, boolean hasTls);

  /** The requests of one connection; they come one after the other. */
  interface Visit extends RpcHandler {
    /** Refuses a request before it is parsed. */
    void require(RpcMethod method) throws RefusedException;
  }

  /** Lets everybody in, without TLS. */
  static Door openTo(RpcHandler handler) {
    return new Door() {
      @Override
      public SSLEngine tls() {
        return Tls.withoutKey().server(false); // its handshake fails
      }

      @Override
      public Visit visit(InetAddress from, boolean hasTls) {
        return new Visit() {
          @Override
          public void require(RpcMethod method) {}

          @Override
          public CompletableFuture<? extends MessageLite> handle(
              RpcMethod method, MessageLite request, Deadline deadline) {
            return handler.handle(method, request, deadline);
          }
        };
      }
    };
  }
}
