package io.curvefs.metaserver.backup;

import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** Uploads a stream as the parts of a backup, a bounded number at a time. Not thread-safe. */
final class PartOutputStream extends OutputStream {
  static final int PART_BYTES = 2 << 20;
  static final int PUTS_MAX = 4;

  private final Scheduler scheduler;
  private final BucketBackups bucket;
  private final String name;
  private final List<String> keys = new ArrayList<>();
  private final Queue<CompletableFuture<Void>> puts = new ArrayDeque<>();
  private ByteBuffer part = ByteBuffer.allocate(PART_BYTES);
  private long bytes;

  PartOutputStream(Scheduler scheduler, BucketBackups bucket, String name) {
    this.scheduler = scheduler;
    this.bucket = bucket;
    this.name = name;
  }

  @Override
  public void write(int value) throws IOException {
    write(new byte[] {(byte) value}, 0, 1);
  }

  @Override
  public void write(byte[] from, int offset, int length) throws IOException {
    for (int done = 0; done < length; ) {
      if (!part.hasRemaining()) {
        upload();
        part = ByteBuffer.allocate(PART_BYTES);
      }
      int count = Math.min(length - done, part.remaining());
      part.put(from, offset + done, count);
      done += count;
    }
    bytes += length;
  }

  /** Uploads the last part, waits for all parts, and returns their total size. */
  long finish() throws IOException {
    upload();
    while (!puts.isEmpty()) {
      await(puts.remove());
    }
    return bytes;
  }

  /** Waits for the uploads in flight, then deletes all parts. */
  void abort() throws IOException {
    while (!puts.isEmpty()) {
      await(puts.remove().exceptionally(failure -> null));
    }
    bucket.store().delete(keys);
  }

  private void upload() throws IOException {
    if (puts.size() == PUTS_MAX) {
      await(puts.remove());
    }
    String key = bucket.partKey(name, keys.size());
    keys.add(key);
    puts.add(bucket.store().put(key, List.of(part.flip())));
  }

  /** The store's timeout bounds the wait. */
  private void await(CompletableFuture<Void> put) throws IOException {
    try {
      scheduler.await(put);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw ObjectStoreException.interrupted("writing backup " + name, e);
    } catch (ExecutionException e) {
      throw new IOException(RpcErrors.unwrap(e).getMessage(), e);
    }
  }
}
