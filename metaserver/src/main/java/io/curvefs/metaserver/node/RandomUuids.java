package io.curvefs.metaserver.node;

import java.util.UUID;
import java.util.random.RandomGenerator;

/** Like {@link UUID#randomUUID}, with a given generator. */
public final class RandomUuids {
  private RandomUuids() {}

  public static UUID next(RandomGenerator random) {
    long version4 = (random.nextLong() & ~0xf000L) | 0x4000L;
    long variant2 = (random.nextLong() >>> 2) | Long.MIN_VALUE;
    return new UUID(version4, variant2);
  }
}
