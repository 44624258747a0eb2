package io.curvefs.space.volume;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceRefusedException;
import java.time.Duration;

/**
 * How long freed blocks of a volume rest before they are another file's: half as long again as a
 * host may hold back a write to them.
 */
public final class Rest {
  /** Longer ones are no settings of a file system. */
  private static final Duration MAX = Duration.ofDays(7);

  private Rest() {}

  /**
   * The least for a device, as far as it tells; zero: it does not.
   *
   * @throws DeviceRefusedException when no rest is long enough
   */
  public static Duration min(BlockDevice device) throws DeviceRefusedException {
    Duration late = device.lateWritesMax();
    if (late.compareTo(MAX.dividedBy(2)) > 0) {
      throw new DeviceRefusedException(
          device.name()
              + " never times out a write, so a late write could overwrite another file's"
              + " blocks. Map the volume with a timeout: curve-nbd map --no-exclusive --timeout 120 …");
    }
    return late.plus(late.dividedBy(2));
  }

  /**
   * Refuses a device that may still write when its freed blocks are given to other files.
   *
   * @param rest of freed blocks, as the file system has it
   * @param option what makes it longer, followed by seconds
   */
  public static void require(BlockDevice device, Duration rest, String option)
      throws DeviceRefusedException {
    Duration min = min(device);
    if (rest.compareTo(min) < 0) {
      throw new DeviceRefusedException(
          ("%s can delay writes for up to %d s, but freed space is quarantined for only %d"
                  + " s: a late write could corrupt another file. Map the volume on every host with"
                  + " --timeout %d (curve-nbd map --no-exclusive --timeout %d …), or increase the"
                  + " quarantine: '%s %d'.")
              .formatted(
                  device.name(),
                  device.lateWritesMax().toSeconds(),
                  rest.toSeconds(),
                  rest.toSeconds() * 2 / 3,
                  rest.toSeconds() * 2 / 3,
                  option,
                  min.toSeconds()));
    }
  }
}
