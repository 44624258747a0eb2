package io.curvefs.client.trial;

import io.curvefs.client.bench.OptionRange;

/**
 * What to try.
 *
 * @param volumeMib of the volume
 * @param fillRounds how often the volume is filled
 * @param kills of servers and mounts, in all
 * @param seconds of random changes at least
 * @param minutes after which no further round begins
 * @param sparseGib length of the file that is truncated
 * @param seed of everything that is random
 */
public record TrialOptions(
    int volumeMib, int fillRounds, int kills, int seconds, int minutes, int sparseGib, long seed) {
  private static final int VOLUME_MIB_MIN = 512;
  private static final int VOLUME_MIB_MAX = 1 << 20;
  private static final int COUNT_MAX = 1_000_000;
  private static final int SPARSE_GIB_MAX = 1 << 10;

  public TrialOptions {
    OptionRange.require("--volume-mib", volumeMib, VOLUME_MIB_MIN, VOLUME_MIB_MAX);
    OptionRange.require("--fill-rounds", fillRounds, 0, COUNT_MAX);
    OptionRange.require("--kills", kills, 0, COUNT_MAX);
    OptionRange.require("--seconds", seconds, 0, COUNT_MAX);
    OptionRange.require("--minutes", minutes, 1, COUNT_MAX);
    OptionRange.require("--sparse-gib", sparseGib, 1, SPARSE_GIB_MAX);
  }
}
