package io.curvefs.client.file.volume;

import io.curvefs.runtime.io.Checksums;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Lets a host recognize the write intents of its own earlier boots. A clone can have the disk, the
 * name and the firmware UUID of its original, but cannot join its network with the same MAC
 * addresses. The id includes those, so it tells clones apart even if they never meet.
 *
 * @param machine the same after a reboot, and different on every other host; empty if a reboot
 *     cannot be recognized
 * @param boot different after each reboot
 */
public record HostIdentity(String machine, String boot) {
  private static final String BOOT_ID = "proc/sys/kernel/random/boot_id";

  /** Values that vendors leave in the firmware of many boards. */
  private static final Pattern PLACEHOLDER_UUID =
      Pattern.compile("(?i)[0f-]*|.*-0006-000700080009|12345678-.*|78563412-.*");

  /** Names of a host that has not been given one. */
  private static final Pattern PLACEHOLDER_NAME = Pattern.compile("|\\(none\\)|localhost.*");

  /** A MAC address whose "locally administered" bit is clear. */
  private static final Pattern VENDOR_ADDRESS = Pattern.compile(".[048c](:..){5}");

  /**
   * NET_ADDR_PERM: the address is the adapter's own, and was not chosen by the kernel or a user.
   */
  private static final String PERMANENT = "0";

  /** Reads this host's identity. */
  public static HostIdentity local() {
    return of(Path.of("/"));
  }

  /**
   * Prefers the firmware's UUID, which only root can read: hosts that boot from one image may share
   * their machine-id, or generate one at each boot.
   */
  static HostIdentity of(Path root) {
    String boot = read(root.resolve(BOOT_ID));
    String firmware = read(root.resolve("sys/class/dmi/id/product_uuid"));
    String name = read(root.resolve("proc/sys/kernel/hostname"));
    List<String> addresses = macAddresses(root);
    boolean hasUuid = !PLACEHOLDER_UUID.matcher(firmware).matches();
    // Without a UUID, QEMU and Firecracker give all guests one address, each behind its own NAT.
    boolean isUnique =
        addresses.stream().anyMatch(mac -> hasUuid || VENDOR_ADDRESS.matcher(mac).matches());
    // LXC mounts a new id at each start of a container, while the host keeps its queued writes.
    boolean isInvented = read(root.resolve("proc/self/mountinfo")).contains(" /" + BOOT_ID + " ");
    if (boot.isEmpty() || !isUnique || isInvented) {
      return new HostIdentity("", boot);
    }
    String installation =
        hasUuid && !PLACEHOLDER_NAME.matcher(name).matches()
            ? name
            : name + " " + read(root.resolve("etc/machine-id"));
    return new HostIdentity(
        hash(firmware + " " + installation + " " + String.join(" ", addresses)), boot);
  }

  /** Returns the permanent addresses of the network adapters, which a container may not see. */
  private static List<String> macAddresses(Path root) {
    try (Stream<Path> interfaces = Files.list(root.resolve("sys/class/net"))) {
      return interfaces
          .filter(one -> Files.exists(one.resolve("device")))
          .map(HostIdentity::permanentAddress)
          .filter(mac -> !mac.matches("[0:]*"))
          .distinct()
          .sorted()
          .toList();
    } catch (IOException | UncheckedIOException e) {
      return List.of();
    }
  }

  /** A bond gives its members one address, which it may derive from the machine-id. */
  private static String permanentAddress(Path adapter) {
    String beforeBonding = read(adapter.resolve("bonding_slave/perm_hwaddr"));
    return beforeBonding.isEmpty() && read(adapter.resolve("addr_assign_type")).equals(PERMANENT)
        ? read(adapter.resolve("address"))
        : beforeBonding;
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
