package io.curvefs.cache.page;

import java.nio.ByteBuffer;

/** Allocates memory for a {@link PagePool}. Called under the pool's lock. */
public interface SlabSource {
  /** Direct buffers of the JVM, which are never returned to the system. */
  SlabSource JVM =
      new SlabSource() {
        /** Alignment required for direct device transfers, see O_DIRECT in open(2). */
        private static final int ALIGNMENT = 4096;

        @Override
        public ByteBuffer allocate(int bytes) {
          return ByteBuffer.allocateDirect(bytes + ALIGNMENT).alignedSlice(ALIGNMENT);
        }

        @Override
        public void discard(ByteBuffer slab) {}
      };

  /**
   * Allocates direct memory of at least this size, aligned to 4 KiB.
   *
   * @throws OutOfMemoryError if none is available
   */
  ByteBuffer allocate(int bytes);

  /** Returns a slab's memory to the system. The slab stays usable, with undefined content. */
  void discard(ByteBuffer slab);
}
