package io.curvefs.cache.page;

import java.nio.ByteBuffer;

/** Where a {@link PagePool} gets its memory. Called under the pool's lock. */
public interface SlabSource {
  /** Direct buffers of the JVM, which are never returned to the system. */
  SlabSource JVM =
      new SlabSource() {
        /** So that devices can transfer to and from it, see open(2) on O_DIRECT. */
        private static final int ALIGNMENT = 4096;

        @Override
        public ByteBuffer allocate(int bytes) {
          return ByteBuffer.allocateDirect(bytes + ALIGNMENT).alignedSlice(ALIGNMENT);
        }

        @Override
        public void discard(ByteBuffer slab) {}
      };

  /**
   * Direct memory of at least this size, aligned to 4 KiB.
   *
   * @throws OutOfMemoryError if there is none
   */
  ByteBuffer allocate(int bytes);

  /** Returns a slab's memory to the system. The slab stays usable, with undefined content. */
  void discard(ByteBuffer slab);
}
