package io.curvefs.client.mount;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Raises two limits of the kernel's page cache for a mount, which FUSE itself cannot raise. That
 * requires root and a writable /sys; without them the mount works with Linux's defaults.
 */
final class KernelCacheTuner {
  private static final Logger log = LoggerFactory.getLogger(KernelCacheTuner.class);

  /**
   * Sequential reads and page faults arrive in fewer requests than with the default of 128 KiB. A
   * page fault reads this much around its page, so a larger value would hurt random access to
   * mapped files.
   */
  private static final int READ_AHEAD_KIB = 512;

  private KernelCacheTuner() {}

  /**
   * Changes the limits.
   *
   * @param device the mount's device, as MAJOR:MINOR
   */
  static void tune(String device, boolean readsAhead) {
    try {
      set(device, "max_ratio", DirtyPageShare.percent(Path.of("/proc")));
    } catch (IOException e) {
      log.debug("cannot read the host's limit for dirty pages: {}", e.toString());
    }
    if (readsAhead) {
      set(device, "read_ahead_kb", READ_AHEAD_KIB);
    }
  }

  private static void set(String device, String setting, int value) {
    try {
      Files.writeString(
          Path.of("/sys/class/bdi", device, setting), value + "\n", StandardOpenOption.WRITE);
    } catch (IOException e) {
      log.debug("cannot change the kernel's {}: {}", setting, e.toString());
    }
  }
}
