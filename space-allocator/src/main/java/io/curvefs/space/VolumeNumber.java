package io.curvefs.space;

/**
 * Identifies a volume within the cluster.
 *
 * @param value 1 to 32,767, so that a block address is a positive long that sorts naturally, and 0
 *     can mean "none"
 */
public record VolumeNumber(int value) implements Comparable<VolumeNumber> {
  /** The largest number a volume can have. */
  public static final int VALUE_MAX = Short.MAX_VALUE;

  public VolumeNumber {
    if (value <= 0 || value > VALUE_MAX) {
      throw new IllegalArgumentException("not a volume number: " + value);
    }
  }

  @Override
  public int compareTo(VolumeNumber other) {
    return Integer.compare(value, other.value);
  }

  @Override
  public String toString() {
    return Integer.toString(value);
  }
}
