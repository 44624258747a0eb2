package io.curvefs.client.mount.options;

import io.curvefs.client.text.ByteSize;

/**
 * The minimum free space on a disk, as a fraction or a size.
 *
 * @param ratio at least 0 and below 1; 0 if a size is given
 * @param bytes 0 or more; 0 if a fraction is given
 */
record MinFreeSpace(double ratio, long bytes) {
  /** Parses a value such as {@code 10%} or {@code 50G}. */
  static MinFreeSpace parse(String option, String text) {
    try {
      if (!text.endsWith("%")) {
        return new MinFreeSpace(0, ByteSize.parse(option, text));
      }
      double percent = Double.parseDouble(text.substring(0, text.length() - 1));
      if (percent >= 0 && percent < 100) {
        return new MinFreeSpace(percent / 100, 0);
      }
    } catch (IllegalArgumentException e) {
      // reported below
    }
    throw new IllegalArgumentException(
        "option " + option + "=" + text + " is not a percentage such as 10% or a size such as 50G");
  }
}
