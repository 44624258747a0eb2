package io.curvefs.e2e.consistency;

import java.util.List;
import java.util.stream.Stream;

/**
 * How a client host mounts the file system.
 *
 * @param ownPidNamespace as in a container, where the mount sees pid 0 for every caller
 */
record MountConfig(String host, List<String> options, boolean ownPidNamespace) {
  static MountConfig of(String host) {
    return new MountConfig(host, List.of(), false);
  }

  /**
   * @param more separated by commas; may be empty
   */
  MountConfig with(String more) {
    Stream<String> added = Stream.of(more.split(",")).filter(option -> !option.isEmpty());
    return new MountConfig(host, Stream.concat(options.stream(), added).toList(), ownPidNamespace);
  }

  MountConfig inOwnPidNamespace() {
    return new MountConfig(host, options, true);
  }

  /** Whether the options ask for EIO instead of waiting through an outage. */
  boolean hasTimeouts() {
    return options.stream().anyMatch(option -> option.matches("(s3|meta)_timeout=.*"));
  }
}
