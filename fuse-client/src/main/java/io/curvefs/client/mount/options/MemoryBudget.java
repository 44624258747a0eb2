package io.curvefs.client.mount.options;

/**
 * How a mount divides its buffer memory. The shares are limits, not allocations: memory is taken on
 * demand and returned when idle. They add up to the budget, so that an outage which fills one share
 * leaves the others usable.
 *
 * @param writeBytes dirty data
 * @param cacheBytes blocks that were read
 * @param readAheadBytes blocks that streams are about to read
 * @param transferBytes blocks in transit for warmups, write-back and random reads
 * @param streamBytes the read-ahead limit of one stream
 */
public record MemoryBudget(
    long writeBytes, long cacheBytes, long readAheadBytes, long transferBytes, long streamBytes) {
  /** The default budget is the memory of the host or container divided by this number. */
  private static final int HOST_PART = 8;

  /** The JVM's code, classes, threads and collector take this much, plus a part of the limit. */
  private static final long NATIVE_BYTES = 160L << 20;

  private static final int NATIVE_PART = 16;

  private static final long SHARE_MIN = 16L << 20;
  private static final long TRANSFER_MIN = 32L << 20;

  /**
   * The default share on small hosts, and on volumes, whose low latency needs little data in
   * flight.
   */
  private static final long SMALL_SHARE = 96L << 20;

  private static final long VOLUME_STREAM = 32L << 20;

  /**
   * Derives the budget from the mount options. Defaults fit into what the heap leaves of the memory
   * and of {@code memory_limit}; explicit sizes are kept.
   *
   * @param heapBytes the limit of the Java heap
   * @param hostBytes the memory of the host, or the cgroup limit
   */
  public static MemoryBudget of(
      MountOptions options, long heapBytes, long hostBytes, boolean onVolumes) {
    if (options.memoryBudgetBytes() != MountOptions.AUTO) {
      return divide(options, options.memoryBudgetBytes(), SHARE_MIN, onVolumes);
    }
    long limit = Math.min(hostBytes, options.memoryLimitBytes());
    long room =
        Math.max(
            MountOptionCatalog.MEMORY_BUDGET.minimumValue(),
            limit - heapBytes - NATIVE_BYTES - limit / NATIVE_PART);
    long budget = onVolumes ? 0 : Math.min(room, hostBytes / HOST_PART);
    return divide(options, budget, Math.min(SMALL_SHARE, room / 4), onVolumes);
  }

  private static MemoryBudget divide(
      MountOptions options, long budget, long least, boolean onVolumes) {
    long write = given(options.writeBufferBytes(), Math.max(least, budget / 4));
    long read = given(options.memoryCacheBytes(), Math.max(least, budget / 2));
    long transfer = Math.max(TRANSFER_MIN, Math.min(budget / 4, read / 3));
    // The kernel's page cache keeps what was read, so by default most of the share is read-ahead.
    long cache =
        options.memoryCacheBytes() == MountOptions.AUTO
            ? Math.max(read / 16, Math.min(read, SMALL_SHARE) / 2)
            : read / 2;
    long stream = given(options.readAheadBytes(), onVolumes ? VOLUME_STREAM : read - cache);
    return new MemoryBudget(write, cache, read - cache, transfer, stream);
  }

  private static long given(long option, long otherwise) {
    return option == MountOptions.AUTO ? otherwise : option;
  }

  /**
   * For a mount of volumes with caches, whose reads and warmups need as much as those of a bucket.
   */
  public MemoryBudget withReadSharesOf(MemoryBudget bucket) {
    return new MemoryBudget(
        writeBytes, bucket.cacheBytes, bucket.readAheadBytes, bucket.transferBytes, streamBytes);
  }

  public long totalBytes() {
    return writeBytes + cacheBytes + readAheadBytes + transferBytes;
  }

  /**
   * Blocks that wait for the cache disk borrow unused memory, and are dropped when it is needed.
   */
  public long diskQueueBytes() {
    return cacheBytes + readAheadBytes;
  }
}
