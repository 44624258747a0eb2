package io.curvefs.e2e.consistency;

import java.util.List;

/**
 * A fault of some hosts.
 *
 * @param unreachable for a partition, the hosts on its other side
 */
record Fault(Kind kind, List<String> hosts, List<String> unreachable) {
  enum Kind {
    PARTITION,
    /** SIGSTOP, then SIGCONT. */
    PAUSE,
    /** SIGKILL, then a restart. */
    KILL
  }

  static Fault partition(List<String> hosts, List<String> unreachable) {
    return new Fault(Kind.PARTITION, hosts, unreachable);
  }

  static Fault pause(List<String> hosts) {
    return new Fault(Kind.PAUSE, hosts, List.of());
  }

  static Fault kill(List<String> hosts) {
    return new Fault(Kind.KILL, hosts, List.of());
  }

  /** Whether a host keeps its processes, but may be unable to answer a metaserver. */
  boolean cutsOff(String host) {
    return kind != Kind.KILL && (hosts.contains(host) || unreachable.contains(host));
  }

  @Override
  public String toString() {
    return kind + " " + hosts + (unreachable.isEmpty() ? "" : " from " + unreachable);
  }
}
