package io.curvefs.rpc;

import com.google.protobuf.MessageLite;
import io.curvefs.access.Tls;
import io.curvefs.error.RefusedException;
import java.net.InetAddress;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.SSLEngine;

/**
 * Accepts connections on a server's port and authorizes their requests. Thread-safe. Called on I/O
 * threads.
 */
public interface Door {
  /** Creates the engine for a connection that starts with a TLS handshake. */
  SSLEngine tls();

  /** Creates the handler for a new connection. */
  Visit visit(InetAddress from, boolean hasTls);

  /** Handles the requests of one connection, which are delivered sequentially. */
  interface Visit extends RpcHandler {
    /** Authorizes a request before its body is parsed. */
    void require(RpcMethod method) throws RefusedException;
  }

  /** Returns an acceptor that admits all clients, without TLS. */
  static Door openTo(RpcHandler handler) {
    return new Door() {
      @Override
      public SSLEngine tls() {
        return Tls.withoutKey().server(false); // has no key, so the handshake fails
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
