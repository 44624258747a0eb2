package io.curvefs.metaserver.backup;

import io.curvefs.runtime.time.Scheduler;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayDeque;
import java.util.HexFormat;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.zip.CRC32;
import java.util.zip.Deflater;

/**
 * Writes one ordinary gzip member (RFC 1952), and compresses its blocks on several threads, as pigz
 * does. Each block but the last ends with a sync flush, so the blocks form one deflate stream when
 * they are concatenated. Not thread-safe.
 */
final class ParallelGzipStream extends OutputStream {
  static final int BLOCK_BYTES = 1 << 20;

  private static final int THREADS_MAX = 8;
  private static final int BUFFER_BYTES = 1 << 16;

  /** Deflate, with no name or time, from an unknown operating system. */
  private static final byte[] HEADER = HexFormat.of().parseHex("1f8b08000000000000ff");

  private final Scheduler scheduler;
  private final OutputStream out;
  private final ExecutorService pool;
  private final int threads;
  private final Queue<CompletableFuture<byte[]>> compressing = new ArrayDeque<>();
  private final CRC32 checksum = new CRC32();
  private ByteBuffer block = ByteBuffer.allocate(BLOCK_BYTES);
  private long bytes;

  ParallelGzipStream(Scheduler scheduler, OutputStream out) throws IOException {
    this.scheduler = scheduler;
    this.out = out;
    out.write(HEADER);
    // The other half of the cores is left to the server's requests.
    threads = Math.max(1, Math.min(scheduler.cores() / 2, THREADS_MAX));
    pool = scheduler.newCachedPool("backup-gzip");
  }

  @Override
  public void write(int value) throws IOException {
    write(new byte[] {(byte) value}, 0, 1);
  }

  @Override
  public void write(byte[] from, int offset, int length) throws IOException {
    checksum.update(from, offset, length);
    bytes += length;
    for (int done = 0; done < length; ) {
      if (!block.hasRemaining()) {
        drainTo(threads - 1);
        ByteBuffer full = block.flip();
        compressing.add(
            CompletableFuture.supplyAsync(() -> deflate(full, /* isLast= */ false), pool));
        block = ByteBuffer.allocate(BLOCK_BYTES);
      }
      int count = Math.min(length - done, block.remaining());
      block.put(from, offset + done, count);
      done += count;
    }
  }

  /** Writes the remaining blocks and the trailer. */
  void finish() throws IOException {
    byte[] last = deflate(block.flip(), /* isLast= */ true);
    drainTo(0);
    out.write(last);
    out.write(
        ByteBuffer.allocate(2 * Integer.BYTES)
            .order(ByteOrder.LITTLE_ENDIAN)
            .putInt((int) checksum.getValue())
            .putInt((int) bytes)
            .array());
  }

  private void drainTo(int blocks) throws IOException {
    while (compressing.size() > blocks) {
      out.write(scheduler.join(compressing.remove()));
    }
  }

  private static byte[] deflate(ByteBuffer input, boolean isLast) {
    Deflater deflater = new Deflater(Deflater.BEST_SPEED, /* nowrap= */ true);
    try {
      deflater.setInput(input);
      if (isLast) {
        deflater.finish();
      }
      ByteArrayOutputStream output = new ByteArrayOutputStream();
      byte[] buffer = new byte[BUFFER_BYTES];
      int count;
      do {
        count = deflater.deflate(buffer, 0, buffer.length, Deflater.SYNC_FLUSH);
        output.write(buffer, 0, count);
      } while (isLast ? !deflater.finished() : count == buffer.length);
      return output.toByteArray();
    } finally {
      deflater.end();
    }
  }

  /** Ends the threads. Writes nothing, and leaves the underlying stream open. */
  @Override
  public void close() {
    pool.shutdown();
  }
}
