package io.curvefs.admin.sort;

import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
import java.util.zip.CRC32C;

/**
 * A temporary file of checksummed blocks. Only its owner can open it, and it is unlinked before the
 * first write, so the kernel frees it however the process ends. Not thread-safe.
 */
final class SpillFile implements Closeable {
  static final int BLOCK_BYTES = 64 << 10;

  /** The checksum follows the data. */
  private static final int DATA_BYTES = BLOCK_BYTES - Integer.BYTES;

  private final RandomAccessFile file;
  private final Path directory;

  /** Makes a block of an earlier file, which a lost write exposes, fail its checksum. */
  private final long salt = ThreadLocalRandom.current().nextLong();

  private long blocks;

  SpillFile(RandomAccessFile file, Path directory) {
    this.file = file;
    this.directory = directory;
  }

  static SpillFile createIn(Path directory) throws IOException {
    try {
      Path name = Files.createTempFile(directory, "curvefs-sort-", null);
      try {
        return new SpillFile(new RandomAccessFile(name.toFile(), "rw"), directory);
      } finally {
        Files.delete(name);
      }
    } catch (IOException e) {
      throw new IOException(
          ("cannot create a temporary file in %s: set TMPDIR or --temp-dir to a writable directory"
                  + " with free space")
              .formatted(directory),
          e);
    }
  }

  long blocks() {
    return blocks;
  }

  /** Returns a stream that starts a new block. Closing it pads and writes its last block. */
  OutputStream append() {
    byte[] block = new byte[BLOCK_BYTES];
    ByteBuffer data = ByteBuffer.wrap(block, 0, DATA_BYTES);
    return new OutputStream() {
      @Override
      public void write(int one) throws IOException {
        write(new byte[] {(byte) one}, 0, 1);
      }

      @Override
      public void write(byte[] bytes, int offset, int length) throws IOException {
        for (int done = 0; done < length; ) {
          if (!data.hasRemaining()) {
            writeBlock(block);
            data.rewind();
          }
          int count = Math.min(length - done, data.remaining());
          data.put(bytes, offset + done, count);
          done += count;
        }
      }

      @Override
      public void close() throws IOException {
        writeBlock(block);
      }
    };
  }

  /** Returns an endless stream from the start of a block. It returns only verified bytes. */
  InputStream readFrom(long firstBlock) {
    byte[] block = new byte[BLOCK_BYTES];
    ByteBuffer data = ByteBuffer.wrap(block, 0, DATA_BYTES).position(DATA_BYTES);
    return new InputStream() {
      private long next = firstBlock;

      @Override
      public int read() throws IOException {
        return Byte.toUnsignedInt(filled().get());
      }

      @Override
      public int read(byte[] bytes, int offset, int length) throws IOException {
        int count = Math.min(length, filled().remaining());
        data.get(bytes, offset, count);
        return count;
      }

      private ByteBuffer filled() throws IOException {
        if (!data.hasRemaining()) {
          readBlock(next++, block);
          data.rewind();
        }
        return data;
      }
    };
  }

  private void writeBlock(byte[] block) throws IOException {
    ByteBuffer.wrap(block).putInt(DATA_BYTES, checksum(blocks, block));
    try {
      file.seek(blocks * BLOCK_BYTES);
      file.write(block);
    } catch (IOException e) {
      throw new IOException(
          ("cannot write a temporary file of more than %d MiB in %s (%s): free up space there, or"
                  + " set TMPDIR or --temp-dir to a directory on a larger disk")
              .formatted((blocks * BLOCK_BYTES) >> 20, directory, e.getMessage()),
          e);
    }
    blocks++;
  }

  /** Reads and verifies a block. */
  void readBlock(long number, byte[] block) throws IOException {
    try {
      file.seek(number * BLOCK_BYTES);
      file.readFully(block);
      if (ByteBuffer.wrap(block).getInt(DATA_BYTES) != checksum(number, block)) {
        throw new IOException("wrong checksum");
      }
    } catch (IOException e) {
      throw new IOException(
          ("a temporary file in %s is damaged (%s): check that disk, and try again with TMPDIR or"
                  + " --temp-dir set to a directory on another one")
              .formatted(directory, Objects.requireNonNullElse(e.getMessage(), "truncated")),
          e);
    }
  }

  /** Includes the block's number, because a disk may return an intact block of another offset. */
  private int checksum(long number, byte[] block) {
    CRC32C crc = new CRC32C();
    crc.update(ByteBuffer.allocate(Long.BYTES).putLong(0, salt + number));
    crc.update(block, 0, DATA_BYTES);
    return (int) crc.getValue();
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}
