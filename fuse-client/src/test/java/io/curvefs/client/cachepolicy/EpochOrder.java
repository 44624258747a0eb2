package io.curvefs.client.cachepolicy;

/** The order in which an epoch reads its samples. */
public enum EpochOrder {
  FIXED,
  SHUFFLED;

  /** Returns the sample at a position. A shuffle is a bijective hash, so it needs no memory. */
  public long sampleAt(long position, long samples, int epoch) {
    if (this == FIXED) {
      return position;
    }
    int bits = Long.SIZE - Long.numberOfLeadingZeros(samples);
    long sample = position;
    do {
      for (int round = 0; round < 4; round++) {
        sample = ((sample + 4L * epoch + round) * 0x9e3779b97f4a7c15L) & ((1L << bits) - 1);
        sample ^= sample >>> (bits / 2 + 1);
      }
    } while (sample >= samples);
    return sample;
  }

  @Override
  public String toString() {
    return this == FIXED ? "fixed order" : "shuffled";
  }
}
