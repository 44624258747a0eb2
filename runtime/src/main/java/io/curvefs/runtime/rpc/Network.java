package io.curvefs.runtime.rpc;

import java.io.IOException;

/** One process's access to the network, which the simulation replaces. Thread-safe. */
public interface Network {
  Network TCP =
      new Network() {
        @Override
        public RpcTransport connect(int ioThreads, ClientCredentials credentials) {
          return new RpcClient(ioThreads, credentials);
        }

        @Override
        public RpcListener listen(
            HostPort address,
            int ioThreads,
            ConnectionAcceptor acceptor,
            ReplyBacklog backlog,
            Runnable onOverload)
            throws IOException {
          return RpcServer.start(address, ioThreads, acceptor, backlog, onOverload);
        }
      };

  /** Returns a transport that connects to each server on first use. The caller closes it. */
  RpcTransport connect(int ioThreads, ClientCredentials credentials);

  /**
   * Starts listening. The caller closes the result.
   *
   * @param onOverload called for each request that is rejected because of overload; must not block
   * @throws IOException if the address cannot be bound; the message names it
   */
  RpcListener listen(
      HostPort address,
      int ioThreads,
      ConnectionAcceptor acceptor,
      ReplyBacklog backlog,
      Runnable onOverload)
      throws IOException;
}
