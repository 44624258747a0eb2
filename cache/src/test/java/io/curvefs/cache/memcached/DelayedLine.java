package io.curvefs.cache.memcached;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;

/** A line to a server on which requests take their time, or values do not come, for tests. */
final class DelayedLine implements AutoCloseable {
  /** More than any answer without a value has. */
  private static final int SMALL_BYTES_MAX = 16 << 10;

  private final ServerSocket entrance;
  private final WeightedMemcachedAddress server;
  private final List<Socket> clients = new CopyOnWriteArrayList<>();
  private volatile long delayMillis;
  private volatile boolean holdsValues;

  DelayedLine(WeightedMemcachedAddress server) throws IOException {
    this.server = server;
    this.entrance = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
    run(this::accept);
  }

  /** What to connect to instead of the server. */
  WeightedMemcachedAddress entrance() {
    return new WeightedMemcachedAddress("127.0.0.1", entrance.getLocalPort());
  }

  void delay(long millis) {
    delayMillis = millis;
  }

  /** Whether values wait, while small answers pass at once. */
  void holdValues(boolean hold) {
    holdsValues = hold;
  }

  /** Connections made so far. */
  int connections() {
    return clients.size();
  }

  int openConnections() {
    return (int) clients.stream().filter(client -> !client.isClosed()).count();
  }

  private interface Work {
    void run() throws IOException, InterruptedException;
  }

  private static void run(Work work) {
    Thread thread =
        new Thread(
            () -> {
              try {
                work.run();
              } catch (IOException | InterruptedException e) {
                // One of the ends was closed.
              }
            },
            "delayed-line");
    thread.setDaemon(true);
    thread.start();
  }

  private void accept() throws IOException {
    while (true) {
      Socket client = entrance.accept();
      clients.add(client);
      Socket onwards = new Socket(server.host(), server.port());
      run(() -> copy(client, onwards, true));
      run(() -> copy(onwards, client, false));
    }
  }

  private void copy(Socket from, Socket to, boolean delayed)
      throws IOException, InterruptedException {
    try (from;
        to) {
      InputStream in = from.getInputStream();
      OutputStream out = to.getOutputStream();
      byte[] bytes = new byte[64 << 10];
      for (int count = in.read(bytes); count >= 0; count = in.read(bytes)) {
        if (delayed) {
          TimeUnit.MILLISECONDS.sleep(delayMillis);
        }
        while (!delayed && count > SMALL_BYTES_MAX && holdsValues) {
          TimeUnit.MILLISECONDS.sleep(1);
        }
        out.write(bytes, 0, count);
      }
    }
  }

  @Override
  public void close() throws IOException {
    entrance.close();
  }
}
