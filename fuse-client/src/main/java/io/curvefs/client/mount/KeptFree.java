package io.curvefs.client.mount;

import io.curvefs.client.text.ByteSize;

/**
 * What stays free of a disk: a share or a size.
 *
 * @param ratio at least 0 and below 1; 0 where it is a size
 * @param bytes 0 or more; 0 where it is a share
 */
record KeptFree(double ratio, long bytes) {
  /** Takes {@code 10%} or {@code 50G}. */
  static KeptFree parse(String option, String text) {
    try {
      if (!text.endsWith("%")) {
        return new KeptFree(0, ByteSize.parse(option, text));
      }
      double percent = Double.parseDouble(text.substring(0, text.length() - 1));
      if (percent >= 0 && percent < 100) {
        return new KeptFree(percent / 100, 0);
      }
    } catch (IllegalArgumentException e) {
      // said below
    }
    throw new IllegalArgumentException(
        "option " + option + "=" + text + " is not a percentage such as 10% or a size such as 50G");
  }
}
