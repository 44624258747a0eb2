package io.curvefs.client.cachepolicy;

/**
 * The size of the workloads.
 *
 * @param bytes of a dataset of large files
 * @param files in a dataset of small files
 * @param servers of memcached
 * @param modelFileBytes of one file of a mapped model
 * @param shuffledWaitSeconds how long its shuffled reader waits with the planner of release 0.6
 */
record Scale(
    long bytes,
    int files,
    int hosts,
    int servers,
    long modelFileBytes,
    double shuffledWaitSeconds) {
  static final Scale REAL = new Scale(1L << 40, 10_000_000, 64, 8, 4L << 30, 1.836);
  static final Scale SMALL = new Scale(4L << 30, 32_000, 8, 2, 512L << 20, 0.471);

  static final int SMALL_FILE_BYTES = 112_000;
}
