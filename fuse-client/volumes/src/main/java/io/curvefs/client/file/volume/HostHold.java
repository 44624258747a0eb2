package io.curvefs.client.file.volume;

import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.WriterHold;
import io.curvefs.space.VolumeLayout;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The space of a file system that one host's unanswered writes may still reach.
 *
 * @param heldBytes the part that would be free otherwise; the rest is held once it is freed
 */
public record HostHold(String fileSystem, String host, long reachableBytes, long heldBytes) {
  /** Adds up the holds of each host, and puts the largest first. */
  public static List<HostHold> of(String fileSystem, List<WriterHold> holds) {
    Map<String, HostHold> byHost = new TreeMap<>();
    for (WriterHold hold : holds) {
      String host = hold.getHost().getName();
      byHost.merge(
          host,
          new HostHold(
              fileSystem,
              host,
              hold.getReachable() * VolumeLayout.BLOCK_BYTES,
              hold.getWithheld() * VolumeLayout.BLOCK_BYTES),
          HostHold::plus);
    }
    return byHost.values().stream()
        .sorted(Comparator.comparingLong(HostHold::heldBytes).reversed())
        .toList();
  }

  private HostHold plus(HostHold other) {
    return new HostHold(
        fileSystem, host, reachableBytes + other.reachableBytes, heldBytes + other.heldBytes);
  }

  /** Returns a line that names the space, the host and the command. */
  public String describe() {
    return ("unanswered writes of host %s may still reach %s of '%s', and hold %s of its free space:"
            + " reboot that host and mount again, or fence it and run 'curvefs volume fence %s %s'")
        .formatted(
            host,
            ByteSize.text(reachableBytes),
            fileSystem,
            ByteSize.text(heldBytes),
            fileSystem,
            host);
  }
}
