package io.curvefs.e2e.volume.crash;

import io.curvefs.tools.bench.BenchOptionValidator;

/**
 * Parameters of the crash test.
 *
 * @param volumeMib size of the volume
 * @param fillRounds number of times the volume is filled
 * @param turnovers number of times the data is replaced, instead of the fill rounds; 0 for none
 * @param kills total number of metaserver and mount kills
 * @param seconds minimum duration of the random changes
 * @param minutes time after which no further round starts
 * @param sparseGib length of the sparse file that is truncated
 * @param seed seed for all random choices
 */
public record CrashTestOptions(
    int volumeMib,
    int fillRounds,
    int turnovers,
    int kills,
    int seconds,
    int minutes,
    int sparseGib,
    long seed) {
  private static final int VOLUME_MIB_MIN = 512;
  private static final int VOLUME_MIB_MAX = 1 << 20;
  private static final int COUNT_MAX = 1_000_000;
  private static final int SPARSE_GIB_MAX = 1 << 10;

  public CrashTestOptions {
    BenchOptionValidator.require("--volume-mib", volumeMib, VOLUME_MIB_MIN, VOLUME_MIB_MAX);
    BenchOptionValidator.require("--fill-rounds", fillRounds, 0, COUNT_MAX);
    BenchOptionValidator.require("--turnovers", turnovers, 0, COUNT_MAX);
    BenchOptionValidator.require("--kills", kills, 0, COUNT_MAX);
    BenchOptionValidator.require("--seconds", seconds, 0, COUNT_MAX);
    BenchOptionValidator.require("--minutes", minutes, 1, COUNT_MAX);
    BenchOptionValidator.require("--sparse-gib", sparseGib, 1, SPARSE_GIB_MAX);
  }
}
