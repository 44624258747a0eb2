package io.curvefs.objectstore.testing;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import javax.net.ssl.SSLContext;

/** Terminates TLS on a loopback port and forwards each connection to another one. */
public final class TlsProxy implements AutoCloseable {
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final AtomicInteger connections = new AtomicInteger();
  private final ServerSocket listener;

  public TlsProxy(SSLContext context, int backendPort) throws IOException {
    listener =
        context
            .getServerSocketFactory()
            .createServerSocket(0, 50, InetAddress.getLoopbackAddress());
    threads.execute(() -> accept(backendPort));
  }

  public int port() {
    return listener.getLocalPort();
  }

  /** Returns the number of connections accepted so far. */
  public int connections() {
    return connections.get();
  }

  private void accept(int backendPort) {
    while (!listener.isClosed()) {
      try {
        Socket client = listener.accept();
        connections.incrementAndGet();
        Socket plain = new Socket(InetAddress.getLoopbackAddress(), backendPort);
        threads.execute(() -> forward(client, plain));
        threads.execute(() -> forward(plain, client));
      } catch (IOException e) {
        return;
      }
    }
  }

  private static void forward(Socket from, Socket to) {
    try (from;
        to) {
      from.getInputStream().transferTo(to.getOutputStream());
    } catch (IOException e) {
      // The other direction has ended.
    }
  }

  @Override
  public void close() throws IOException {
    listener.close();
    threads.shutdownNow();
  }
}
