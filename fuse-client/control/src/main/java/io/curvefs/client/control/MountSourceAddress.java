package io.curvefs.client.control;

import io.curvefs.runtime.rpc.HostPort;
import java.util.ArrayList;
import java.util.List;

/**
 * The source of a mount: {@code HOST:PORT[,HOST:PORT...]/FSNAME}.
 *
 * @param servers addresses of metaservers, at least one
 * @param fileSystem the name of the file system
 */
public record MountSourceAddress(List<HostPort> servers, String fileSystem) {
  public MountSourceAddress {
    servers = List.copyOf(servers);
  }

  /**
   * Parses a mount source.
   *
   * @throws IllegalArgumentException if it is invalid; the message shows the expected syntax
   */
  public static MountSourceAddress parse(String text) {
    int slash = text.indexOf('/');
    if (slash <= 0 || slash == text.length() - 1 || text.indexOf('/', slash + 1) >= 0) {
      throw new IllegalArgumentException(
          "'" + text + "' is not a valid mount source: use HOST:PORT[,HOST:PORT...]/FSNAME");
    }
    List<HostPort> servers = new ArrayList<>();
    for (String server : HostPort.splitList(text.substring(0, slash))) {
      try {
        servers.add(HostPort.parse(server));
      } catch (IllegalArgumentException e) {
        throw new IllegalArgumentException(
            "'" + server + "' is not a metaserver address: use HOST:PORT[,HOST:PORT...]/FSNAME", e);
      }
    }
    return new MountSourceAddress(servers, text.substring(slash + 1));
  }

  /**
   * Returns the source as originally written, so that mount(8) can match the mount table entry to
   * fstab.
   */
  public String display() {
    return String.join(",", servers.stream().map(HostPort::toString).toList()) + "/" + fileSystem;
  }
}
