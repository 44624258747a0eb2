package io.curvefs.cli.volume.defrag;

/** Receives defragmentation progress. Called synchronously by a single thread. */
public interface DefragListener {
  /** Reports the outcome for a fragmented file. */
  void fileFinished(DefragResult end);

  /** Reports the bytes copied since the last call. */
  void copied(long bytes);
}
