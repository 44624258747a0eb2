package io.curvefs.runtime.rpc.testing;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Ports of loopback for servers that a test starts, stops and starts again. Nobody else takes one
 * while its server is down: they are above the fixed ports of other tests, below the range from
 * which Linux takes the ports of outgoing connections (32768 and above unless {@code
 * net.ipv4.ip_local_port_range} was changed), and come from blocks that a process owns until it
 * ends. Thread-safe.
 */
public final class FreePorts {
  private static final int FIRST = 27_000;
  private static final int END = 32_700;
  private static final int BLOCK_PORTS = 50;

  /** Who listens at the first port of a block owns the others. */
  private static final List<ServerSocket> guards = new ArrayList<>();

  private static int next;
  private static int blockEnd;

  private FreePorts() {}

  /** A port that nothing listens on. */
  public static int one() {
    return range(1);
  }

  /** The first of two ports in a row, for a server whose raft listens on the one behind its own. */
  public static int pair() {
    return range(2);
  }

  /** The first of a few consecutive ports, for a server that chooses among them. */
  public static synchronized int range(int length) {
    while (true) {
      if (next + length > blockEnd) {
        claimBlock();
      }
      int first = next;
      next += length;
      if (IntStream.range(first, next).allMatch(FreePorts::free)) {
        return first;
      }
    }
  }

  private static void claimBlock() {
    for (int block = FIRST; block < END; block += BLOCK_PORTS) {
      try {
        guards.add(listen(block));
      } catch (IOException e) {
        continue; // it has an owner
      }
      next = block + 1;
      blockEnd = block + BLOCK_PORTS;
      return;
    }
    throw new AssertionError("no free port from " + FIRST + " to " + END);
  }

  public static boolean free(int port) {
    try (ServerSocket probe = listen(port)) {
      return probe.isBound();
    } catch (IOException e) {
      return false;
    }
  }

  private static ServerSocket listen(int port) throws IOException {
    return new ServerSocket(port, 1, InetAddress.getLoopbackAddress());
  }
}
