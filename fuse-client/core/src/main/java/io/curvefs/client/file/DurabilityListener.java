package io.curvefs.client.file;

/**
 * Is told whether a file has written data that a crash of this process would lose. Called under the
 * file's lock, possibly more than once for the same state, and must not block.
 */
public interface DurabilityListener {
  DurabilityListener NONE =
      new DurabilityListener() {
        @Override
        public void onWritten() {}

        @Override
        public void onDurable() {}

        @Override
        public void onDropped() {}
      };

  /** Data was accepted. Called before the write returns. */
  void onWritten();

  /** All data accepted so far is durable, with the attribute changes that were attached to it. */
  void onDurable();

  /** All data that was not durable has been dropped; see {@link FileIo#failures}. */
  void onDropped();
}
