package io.curvefs.space.format;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.UnusableDeviceException;
import java.time.Duration;

/**
 * The minimum quarantine in a cluster without write intents: 1.5 times the longest time that a host
 * can delay a write to them.
 */
public final class QuarantinePeriod {
  /** The longest quarantine that a file system can be configured with. */
  private static final Duration MAX = Duration.ofDays(7);

  private QuarantinePeriod() {}

  /**
   * Returns the minimum quarantine for a device; zero if it reports no write delay.
   *
   * @throws UnusableDeviceException if no quarantine is long enough
   */
  public static Duration min(BlockDevice device) throws UnusableDeviceException {
    Duration late = device.writeDelayMax();
    if (late.compareTo(MAX.dividedBy(2)) > 0) {
      throw new UnusableDeviceException(
          device.name()
              + " never times out a write, so a late write could overwrite another file's"
              + " blocks. Map the volume with a timeout: curve-nbd map --no-exclusive --timeout 120 …");
    }
    return late.plus(late.dividedBy(2));
  }

  /**
   * Rejects a device whose delayed writes could arrive after freed blocks have been reused.
   *
   * @param quarantine the file system's quarantine period
   * @param option the option that increases the quarantine, shown before the number of seconds
   */
  public static void require(BlockDevice device, Duration quarantine, String option)
      throws UnusableDeviceException {
    Duration min = min(device);
    if (quarantine.compareTo(min) < 0) {
      throw new UnusableDeviceException(
          ("%s can delay writes for up to %d s, but freed space is quarantined for only %d"
                  + " s: a late write could corrupt another file. Map the volume on every host with"
                  + " --timeout %d (curve-nbd map --no-exclusive --timeout %d …), or increase the"
                  + " quarantine: '%s %d'.")
              .formatted(
                  device.name(),
                  device.writeDelayMax().toSeconds(),
                  quarantine.toSeconds(),
                  quarantine.toSeconds() * 2 / 3,
                  quarantine.toSeconds() * 2 / 3,
                  option,
                  min.toSeconds()));
    }
  }
}
