package io.curvefs.cache;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

/** Loads blocks that miss all cache tiers. Implemented by a lambda over the object store. */
@FunctionalInterface
public interface CacheMissBlockLoader {
  /**
   * Reads bytes {@code offset} to {@code offset + length} of a block into {@code into}, whose
   * buffers together have exactly {@code length} bytes remaining. Each buffer is filled from its
   * position to its limit, and its position advances to the limit.
   *
   * <p>Thread-safe. Idempotent, because blocks are immutable. There are no short reads: on return
   * all buffers are full, and after an exception their contents are undefined. May block, but must
   * time out, because every reader of the block waits for this call. The buffers belong to the
   * caller and must not be retained.
   *
   * @throws IOException if the data cannot be read; every waiting reader gets this exception,
   *     unless this thread's interrupt flag is set, in which case another reader takes over the
   *     load
   */
  void load(SliceBlockId id, int offset, int length, List<ByteBuffer> into) throws IOException;
}
