package io.curvefs.client.mount;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Raises the kernel's read-ahead for a mount from 128 KiB, so that sequential reads and page faults
 * arrive in fewer and larger requests. FUSE itself can only lower it.
 */
final class KernelReadAheadTuner {
  private static final Logger log = LoggerFactory.getLogger(KernelReadAheadTuner.class);

  /**
   * A page fault reads this much around its page, so a larger value would hurt random access to
   * mapped files.
   */
  private static final int KIB = 512;

  private KernelReadAheadTuner() {}

  /**
   * Raises the read-ahead. Requires root and a writable /sys; without them the mount works with
   * smaller requests.
   *
   * @param device the mount's device, as MAJOR:MINOR
   */
  static void raise(String device) {
    try {
      Files.writeString(
          Path.of("/sys/class/bdi", device, "read_ahead_kb"), KIB + "\n", StandardOpenOption.WRITE);
    } catch (IOException e) {
      log.debug("cannot change the kernel's read-ahead: {}", e.toString());
    }
  }
}
