package io.curvefs.runtime.rpc;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.auth.TlsContext;
import java.net.InetAddress;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.SSLEngine;

/**
 * Accepts connections on a server's port and authorizes their requests. Thread-safe. Called on I/O
 * threads.
 */
public interface ConnectionAcceptor {
  /** Creates the engine for a connection that starts with a TLS handshake. */
  SSLEngine tls();

  /** Creates the handler for a new connection. */
  ConnectionHandler accept(InetAddress from, boolean hasTls);

  /**
   * Handles the requests of one connection, one at a time. Others may overtake reads and mutations.
   */
  interface ConnectionHandler extends RpcHandler {
    /** Authorizes a request before its body is parsed. */
    void authorize(RpcMethod method) throws ErrorCodeException;
  }

  /** Returns an acceptor that admits all clients, without TLS. */
  static ConnectionAcceptor unauthenticated(RpcHandler handler) {
    return new ConnectionAcceptor() {
      @Override
      public SSLEngine tls() {
        return TlsContext.withoutKey().server(false); // has no key, so the handshake fails
      }

      @Override
      public ConnectionHandler accept(InetAddress from, boolean hasTls) {
        return new ConnectionHandler() {
          @Override
          public void authorize(RpcMethod method) {}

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
