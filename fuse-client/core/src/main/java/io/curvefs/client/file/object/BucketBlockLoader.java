package io.curvefs.client.file.object;

import com.google.protobuf.ByteString;
import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.SmallWritesStates;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/**
 * Loads the blocks that the file system has written. A block is read from the bucket or, while it
 * is still inline, from the Raft group that stores its file. Thread-safe.
 *
 * <p>A block can move from the group to the bucket during a read: a GET misses it, the leader
 * uploads and drops it, and then the group does not have it either. A group drops an inline block
 * only after its upload, so a block is reported missing only if a GET fails <i>after</i> the group
 * has responded. The age of the file decides only which of the two is tried first.
 */
public final class BucketBlockLoader implements CacheMissBlockLoader, AutoCloseable {
  /** A file that changed this recently is likely to have inline blocks. */
  private static final Duration RECENT = Duration.ofSeconds(10);

  /**
   * For a file that is older than this, the GET runs on the caller's thread and the group is
   * queried only if the GET fails. Inline blocks are then too unlikely to justify a second thread.
   */
  private static final Duration SETTLED = Duration.ofDays(1);

  /** How long a read waits for the store or the group before it tries the other. */
  private static final Duration HEDGE_DELAY = Duration.ofSeconds(1);

  private static final int GET_THREADS_MAX = 1024;

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final ObjectStore objects;
  private final WallClock clock;
  private final String fileSystemUuid;
  private final TailCache written = new TailCache();
  private final ExecutorService gets;
  private final LongAdder inlineReads = new LongAdder();

  /**
   * @param objects remains owned by the caller
   */
  public BucketBlockLoader(
      NamespaceClient namespace, MetaClient meta, ObjectStore objects, WallClock clock) {
    this.namespace = namespace;
    this.meta = meta;
    this.objects = objects;
    this.clock = clock;
    this.gets = meta.scheduler().newElasticPool("small-get", GET_THREADS_MAX);
    this.fileSystemUuid = meta.fileSystem().getUuid();
  }

  ObjectStore objects() {
    return objects;
  }

  TailCache written() {
    return written;
  }

  /** Drops the copies of the small blocks that this mount has written. */
  public void dropWritten() {
    written.clear();
  }

  /** Returns the number of blocks that were read from a metaserver. */
  public long inlineReads() {
    return inlineReads.sum();
  }

  @Override
  public void load(SliceBlockId id, int offset, int length, List<ByteBuffer> into)
      throws IOException {
    Read read = new Read(id, offset, length, into);
    if (!(id.origin() instanceof SliceBlockId.OfInode file)
        || !read.tryLoadSmall(new InodeId(file.inode()))) {
      read.get();
    }
    for (ByteBuffer filled : into) {
      filled.position(filled.limit());
    }
  }

  /** One load. Its boolean methods return whether they have filled the buffers. */
  private final class Read {
    private final SliceBlockId id;
    private final String key;
    private final int offset;
    private final int length;
    private final List<ByteBuffer> into;

    /**
     * Whether the group has responded that it lacks the block. The block cannot become inline
     * later.
     */
    private boolean notInline;

    Read(SliceBlockId id, int offset, int length, List<ByteBuffer> into) {
      this.id = id;
      this.key = ObjectKeys.block(fileSystemUuid, id.slice(), id.index(), id.length());
      this.offset = offset;
      this.length = length;
      this.into = into;
    }

    void get() throws ObjectStoreException {
      objects.get(key, id.length(), offset, length, into);
    }

    /**
     * Loads a block that is small enough to be inline. Returns false if the block is not inline and
     * has not been loaded yet, in which case the caller must send a GET.
     */
    boolean tryLoadSmall(InodeId inode) throws IOException {
      if (SmallWritesStates.isDrained(meta.fileSystem())) {
        try {
          get();
          return true;
        } catch (ObjectStoreException e) {
          if (!e.mayBeMissing()) {
            throw e;
          }
          return askGroup(inode); // small writes may have started since the last heartbeat
        }
      }
      if (fill(written.find(key), offset)) {
        return true;
      }
      long age = ageSeconds(inode);
      boolean groupFirst = age < RECENT.toSeconds() || objects.metrics().outageSeconds() > 0;
      if (groupFirst && askGroupBriefly(inode)) {
        return true;
      }
      if (notInline) {
        return false;
      }
      try {
        boolean found =
            age < SETTLED.toSeconds()
                ? hedgedGet(inode)
                : objects.tryGet(key, id.length(), offset, length, into);
        return found || askGroup(inode);
      } catch (ObjectStoreException e) {
        if (askGroup(inode)) {
          return true;
        }
        throw e;
      }
    }

    /**
     * Sends a GET, and also queries the group if the GET is slow. The GET may still be running when
     * this method returns, so it reads into a buffer of its own.
     */
    private boolean hedgedGet(InodeId inode) throws IOException {
      CompletableFuture<@Nullable ByteBuffer> result = new CompletableFuture<>();
      Future<?> get =
          gets.submit(
              () -> {
                try {
                  ByteBuffer range = ByteBuffer.allocate(length);
                  boolean found = objects.tryGet(key, id.length(), offset, length, List.of(range));
                  result.complete(found ? range : null);
                } catch (ObjectStoreException | RuntimeException | Error e) {
                  result.completeExceptionally(e);
                }
              });
      try {
        while (true) { // the store's timeout ends the GET
          try {
            return fill(meta.scheduler().await(result, HEDGE_DELAY), 0);
          } catch (TimeoutException e) {
            if (askGroupBriefly(inode)) {
              return true;
            }
          }
        }
      } catch (ExecutionException e) {
        if (e.getCause() instanceof ObjectStoreException failure) {
          throw failure;
        }
        throw new IllegalStateException("reading '" + key + "' failed unexpectedly", e);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw ObjectStoreException.interrupted("reading '" + key + "'", e);
      } finally {
        get.cancel(true);
      }
    }

    private boolean askGroupBriefly(InodeId inode) {
      try {
        return askGroup(inode, HEDGE_DELAY);
      } catch (ErrorCodeException e) {
        return false; // an uploaded block stays readable without the metaservers
      }
    }

    private boolean askGroup(InodeId inode) throws ErrorCodeException {
      return askGroup(inode, namespace.options().operationMax());
    }

    private boolean askGroup(InodeId inode, Duration max) throws ErrorCodeException {
      ByteString block = notInline ? null : meta.reads().inlineBlock(inode, id.slice(), max);
      if (block == null) {
        notInline = true;
        return false;
      }
      inlineReads.increment();
      return fill(block.asReadOnlyByteBuffer().slice(), offset);
    }

    private boolean fill(@Nullable ByteBuffer source, int from) {
      if (source == null) {
        return false;
      }
      int at = from;
      for (ByteBuffer part : into) {
        part.put(part.position(), source, at, part.remaining());
        at += part.remaining();
      }
      return true;
    }
  }

  /**
   * Returns the time since a file last changed. If that is unknown, the result counts as neither
   * {@link #RECENT} nor {@link #SETTLED}.
   */
  private long ageSeconds(InodeId inode) {
    Attributes known = namespace.lastCached(inode);
    return known == null
        ? RECENT.toSeconds()
        : Math.abs(clock.now().getSeconds() - known.ctimeSeconds());
  }

  /**
   * Stops accepting GETs. The queued ones still run, because their callers are waiting for them;
   * closing the object store ends them.
   */
  @Override
  public void close() {
    gets.shutdown();
  }
}
