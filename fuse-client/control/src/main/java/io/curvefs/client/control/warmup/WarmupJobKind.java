package io.curvefs.client.control.warmup;

/** The action that a warmup job performs on its files. */
public enum WarmupJobKind {
  /** Fills the cache tiers. Resumes after a remount. */
  ADD,

  /** Counts how much the tiers hold. */
  CHECK,

  /** Evicts files from the tiers. */
  EVICT,

  /** Removes all pins; takes no files. */
  UNPIN
}
