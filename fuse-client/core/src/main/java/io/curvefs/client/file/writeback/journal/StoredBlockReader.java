package io.curvefs.client.file.writeback.journal;

import io.curvefs.runtime.io.ChecksummedBuffers;
import io.curvefs.runtime.io.UnitChecksums;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.zip.CRC32C;

/** Reads a block from its segment, and verifies its checksum. */
record StoredBlockReader(JournalSegmentStore.Segment segment, JournalState.StoredBlock stored) {
  private static final int COPY_BYTES = 64 << 10;

  /**
   * Reads a block straight into the buffers, and passes its checksums on to the upload and the disk
   * cache. Returns false on a checksum mismatch.
   */
  boolean readWhole(List<ByteBuffer> into) throws IOException {
    segment.read(stored.contentAt(), into.stream().map(ByteBuffer::duplicate).toList());
    UnitChecksums checksums = new UnitChecksums();
    into.forEach(checksums::update);
    if (checksums.whole() != stored.contentChecksum()) {
      return false;
    }
    if (into instanceof ChecksummedBuffers checksummed) {
      checksummed.setChecksums(checksums);
    }
    into.forEach(buffer -> buffer.position(buffer.limit()));
    return true;
  }

  /** Reads part of a stored block. Returns false on a checksum mismatch. */
  boolean readPart(int offset, int length, List<ByteBuffer> into) throws IOException {

    ByteBuffer piece = ByteBuffer.allocate(Math.min(COPY_BYTES, stored.block().id().length()));
    List<ByteBuffer> dst = into.stream().map(ByteBuffer::duplicate).toList();
    CRC32C crc = new CRC32C();
    int at = 0;
    int next = 0;
    int blockBytes = stored.block().id().length();
    while (at < blockBytes) {
      piece.clear().limit(Math.min(piece.capacity(), blockBytes - at));
      segment.read(stored.contentAt() + at, piece);
      piece.flip();
      crc.update(piece.duplicate());
      int from = Math.max(offset, at);
      int to = Math.min(offset + length, at + piece.limit());
      while (from < to) {
        ByteBuffer out = dst.get(next);
        if (!out.hasRemaining()) {
          next++;
          continue;
        }
        int count = Math.min(out.remaining(), to - from);
        out.put(piece.slice(from - at, count));
        from += count;
      }
      at += piece.limit();
    }
    if ((int) crc.getValue() != stored.contentChecksum()) {
      return false;
    }
    into.forEach(buffer -> buffer.position(buffer.limit()));
    return true;
  }
}
