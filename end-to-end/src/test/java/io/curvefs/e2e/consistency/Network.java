package io.curvefs.e2e.consistency;

import java.util.List;

/** Connects the hosts of a test. */
interface Network extends AutoCloseable {
  /** HOST:PORT for the server on a host; the next port is free too. */
  String address(String host);

  /** The command prefix that runs a program on a host. */
  List<String> launcher(String host);

  /** Silently drops all packets between the two groups of hosts. */
  void partition(List<String> side, List<String> otherSide);

  /** Ends all partitions. */
  void heal();

  @Override
  void close();
}
