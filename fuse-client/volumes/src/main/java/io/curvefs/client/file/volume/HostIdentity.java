package io.curvefs.client.file.volume;

import io.curvefs.runtime.io.Checksums;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;

/**
 * Lets a host recognize the write intents of its own earlier boots.
 *
 * @param machine the same after a reboot, and different on every other host; empty if unknown
 * @param boot different after each reboot
 */
public record HostIdentity(String machine, String boot) {
  /**
   * Reads this host's identity. Hosts that boot from one image may share their machine-id, so the
   * firmware's UUID counts too.
   */
  public static HostIdentity local() {
    String boot = read("/proc/sys/kernel/random/boot_id");
    String ids = read("/etc/machine-id") + read("/sys/class/dmi/id/product_uuid");
    if (boot.isEmpty() || ids.isEmpty()) {
      return new HostIdentity("", boot);
    }
    // machine-id(5) asks that the id itself not leave the host.
    byte[] hash = Checksums.sha256(("curvefs " + ids).getBytes(StandardCharsets.UTF_8));
    return new HostIdentity(HexFormat.of().formatHex(hash, 0, 16), boot);
  }

  private static String read(String file) {
    try {
      return Files.readString(Path.of(file)).strip();
    } catch (IOException e) {
      return "";
    }
  }
}
