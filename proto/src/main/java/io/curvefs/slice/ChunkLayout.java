package io.curvefs.slice;

/** The fixed sizes of the data path. Part of the stored format: they never change. */
public final class ChunkLayout {
  /** Bytes of a file that one chunk row describes. */
  public static final int CHUNK_BYTES = 64 << 20;

  /** Maximum size of one object. */
  public static final int BLOCK_BYTES = 4 << 20;

  /** Largest file: every chunk index fits 31 bits, with room to spare. */
  public static final long FILE_BYTES_MAX = 1L << 56;

  private ChunkLayout() {}

  /** Index of the chunk that holds the byte at this file offset. */
  public static int chunkIndex(long offset) {
    return Math.toIntExact(offset / CHUNK_BYTES);
  }

  /** Offset within its chunk of the byte at this file offset. */
  public static int chunkOffset(long offset) {
    return (int) (offset % CHUNK_BYTES);
  }

  /** Number of chunks, holes included, of a file of this length. */
  public static int chunkCount(long length) {
    return Math.toIntExact((length + CHUNK_BYTES - 1) / CHUNK_BYTES);
  }

  /** Returns the length of one block of a slice. All blocks but the last are full. */
  public static int blockLength(int sliceLength, int blockIndex) {
    return Math.min(BLOCK_BYTES, sliceLength - blockIndex * BLOCK_BYTES);
  }
}
