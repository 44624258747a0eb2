package io.curvefs.client.file.volume;

import io.curvefs.runtime.io.Checksums;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Lets a host recognize the write intents of its own earlier boots.
 *
 * @param machines ids that are the same after a reboot, and different on every other host; none if
 *     a reboot cannot be recognized. New intents get the first
 * @param boot different after each reboot
 */
public record HostIdentity(List<String> machines, String boot) {
  private static final String BOOT_ID = "proc/sys/kernel/random/boot_id";

  /** Values that vendors leave in the firmware of many boards. */
  private static final Pattern PLACEHOLDER_UUID =
      Pattern.compile("(?i)[0f-]*|.*-0006-000700080009|12345678-.*|78563412-.*");

  /** Names of a host that has not been given one. */
  private static final Pattern PLACEHOLDER_NAME = Pattern.compile("|\\(none\\)|localhost.*");

  /** Reads this host's identity. */
  public static HostIdentity local() {
    return of(Path.of("/"));
  }

  /**
   * Prefers the firmware's UUID, which only root can read: hosts that boot from one image may share
   * their machine-id, or generate one at each boot. Release 0.8 always combines the two.
   */
  static HostIdentity of(Path root) {
    String boot = read(root.resolve(BOOT_ID));
    String firmware = read(root.resolve("sys/class/dmi/id/product_uuid"));
    String combined = read(root.resolve("etc/machine-id")) + firmware;
    // LXC mounts a new id at each start of a container, while the host keeps its queued writes.
    boolean isInvented = read(root.resolve("proc/self/mountinfo")).contains(" /" + BOOT_ID + " ");
    if (boot.isEmpty() || combined.isEmpty() || isInvented) {
      return new HostIdentity(List.of(), boot);
    }
    // Boards and cloned virtual machines can share any UUID. The name in an intent does not tell
    // them apart, because it is "unknown" on every host that cannot resolve its own name.
    String name = read(root.resolve("proc/sys/kernel/hostname"));
    boolean isAmbiguous =
        PLACEHOLDER_UUID.matcher(firmware).matches() || PLACEHOLDER_NAME.matcher(name).matches();
    String preferred = isAmbiguous ? combined : firmware + " " + name;
    return new HostIdentity(
        Stream.of(preferred, combined).distinct().map(HostIdentity::hash).toList(), boot);
  }

  /** Returns the id for new intents; empty if there is none. */
  public String machine() {
    return machines.isEmpty() ? "" : machines.get(0);
  }

  /** machine-id(5) asks that the id itself not leave the host. */
  private static String hash(String id) {
    byte[] hash = Checksums.sha256(("curvefs " + id).getBytes(StandardCharsets.UTF_8));
    return HexFormat.of().formatHex(hash, 0, 16);
  }

  private static String read(Path file) {
    try {
      return Files.readString(file, StandardCharsets.ISO_8859_1).strip();
    } catch (IOException e) {
      return "";
    }
  }
}
