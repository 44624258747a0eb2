package io.curvefs.client.file;

/** Whether a write may repeat data that this host was served; see {@link ServedData}. */
public enum WriteKind {
  /** All its bytes count as changed. */
  PLAIN,

  /** Like {@link #PLAIN}, but the kernel keeps the data, which a mapped page may repeat later. */
  CACHED,

  /** A write(2) of a program that can read the range, on a mount that knows of all syncs so far. */
  REWRITE,

  /** Like {@link #REWRITE}, while other hosts' syncs may return without this mount's knowledge. */
  UNWATCHED,

  /** Pages of a mapping, which a program has changed at some time since they were served. */
  MAPPED
}
