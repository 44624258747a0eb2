package io.curvefs.localcluster;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;

/** Finds and probes TCP ports on this host's loopback address. */
public final class LoopbackPorts {
  private static final int TRIES = 100;
  private static final int CONNECT_MILLIS_MAX = 1_000;

  private LoopbackPorts() {}

  /** Returns the first of {@code count} consecutive free ports, at or above the preferred one. */
  public static int findFree(int preferred, int count) throws IOException {
    for (int port = preferred; port < preferred + TRIES * count; port += count) {
      if (areFree(port, count)) {
        return port;
      }
    }
    throw new IOException("no free port at or above " + preferred);
  }

  /**
   * Consecutive ports that other callers of {@link LoopbackPorts#reserve} skip until this is
   * closed, by which time servers should be listening on them.
   *
   * @param first the first port
   * @param guard listens on the port after the last one
   */
  public record PortReservation(int first, ServerSocket guard) implements AutoCloseable {
    @Override
    public void close() throws IOException {
      guard.close();
    }
  }

  /** Like {@link #findFree}, but safe for concurrent callers. */
  public static PortReservation reserve(int preferred, int count) throws IOException {
    for (int port = preferred; port < preferred + TRIES * (count + 1); port += count + 1) {
      ServerSocket guard;
      try {
        guard = listen(port + count);
      } catch (IOException e) {
        continue; // in use by another process
      }
      if (areFree(port, count)) {
        return new PortReservation(port, guard);
      }
      guard.close();
    }
    throw new IOException("no free port at or above " + preferred);
  }

  private static ServerSocket listen(int port) throws IOException {
    ServerSocket socket = new ServerSocket();
    try {
      socket.setReuseAddress(true); // a recently closed port counts as free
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

  public static boolean isListening(int port) {
    try (Socket socket = new Socket()) {
      socket.connect(
          new InetSocketAddress(InetAddress.getLoopbackAddress(), port), CONNECT_MILLIS_MAX);
      return true;
    } catch (IOException e) {
      return false;
    }
  }
}
