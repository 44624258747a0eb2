package io.curvefs.client.installation;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;

/** TCP ports of this host's loopback address. */
public final class Ports {
  private static final int TRIES = 100;
  private static final int CONNECT_MILLIS_MAX = 1_000;

  private Ports() {}

  /**
   * The first of so many neighbouring ports that are free.
   *
   * @param preferred where to begin to look
   */
  public static int free(int preferred, int count) throws IOException {
    for (int port = preferred; port < preferred + TRIES * count; port += count) {
      if (areFree(port, count)) {
        return port;
      }
    }
    throw new IOException("no free port at or above " + preferred);
  }

  /**
   * Neighbouring ports that nobody else takes who asks here too, until this is closed: by then
   * servers listen at them.
   *
   * @param first of them
   * @param guard listens at the port behind them
   */
  public record Reserved(int first, ServerSocket guard) implements AutoCloseable {
    @Override
    public void close() throws IOException {
      guard.close();
    }
  }

  /** As {@link #free}, for several who look at the same time. */
  public static Reserved reserve(int preferred, int count) throws IOException {
    for (int port = preferred; port < preferred + TRIES * (count + 1); port += count + 1) {
      ServerSocket guard;
      try {
        guard = listen(port + count);
      } catch (IOException e) {
        continue; // somebody else's
      }
      if (areFree(port, count)) {
        return new Reserved(port, guard);
      }
      guard.close();
    }
    throw new IOException("no free port at or above " + preferred);
  }

  private static ServerSocket listen(int port) throws IOException {
    ServerSocket socket = new ServerSocket();
    try {
      socket.setReuseAddress(true); // what was closed a moment ago counts as free
      socket.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
      return socket;
    } catch (IOException e) {
      socket.close();
      throw e;
    }
  }

  public static boolean areFree(int port, int count) {
    for (int i = 0; i < count; i++) {
      try {
        listen(port + i).close();
      } catch (IOException e) {
        return false;
      }
    }
    return true;
  }

  /** Somebody listens there. */
  public static boolean answers(int port) {
    try (Socket socket = new Socket()) {
      socket.connect(
          new InetSocketAddress(InetAddress.getLoopbackAddress(), port), CONNECT_MILLIS_MAX);
      return true;
    } catch (IOException e) {
      return false;
    }
  }
}
