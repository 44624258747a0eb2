package io.curvefs.runtime.metrics;

/** What a request to a mount waited for. The first four serve reads, and the nearest is first. */
public enum ServiceTier {
  MEMORY,
  DISK,
  MEMCACHED,

  /** The object store, an import source or the volumes. */
  STORE,

  /** Requests other than reads and writes, cached or not, and the metaserver calls of reads. */
  METADATA,

  /** Writes, fsync, and the close of a file that is open for writing. */
  WRITES
}
