package io.curvefs.objectstore;

import io.curvefs.id.SliceId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.ImportedObject;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ReferencedObjectSet;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Copies the visible extents of a chunk into one new slice, for compaction. An extent of slice 0 is
 * written as zeros. Thread-safe.
 */
public final class SliceCopier {
  /** Limits on the source objects that one copy fetches in parallel and holds in memory. */
  private static final int BATCH_OBJECTS = 64;

  private static final int BATCH_BYTES = 5 * ChunkLayout.BLOCK_BYTES;

  /** Shared by all copies of the process. It has no threads while idle. */
  private static final ExecutorService FETCHERS =
      new ThreadPoolExecutor(
          0,
          2 * BATCH_OBJECTS,
          10,
          TimeUnit.SECONDS,
          new SynchronousQueue<>(),
          task -> {
            Thread thread = new Thread(task, "slice-copy");
            thread.setDaemon(true);
            return thread;
          },
          new ThreadPoolExecutor.CallerRunsPolicy());

  private final ImportedRangeReader imported;
  private final Scheduler scheduler;
  private final Executor fetchers;

  /** Reads a range of an imported slice, filling the buffers without moving their positions. */
  @FunctionalInterface
  public interface ImportedRangeReader {
    void read(ImportedObject object, int sliceOffset, List<ByteBuffer> into) throws IOException;
  }

  /** Creates a copier for extents that are not imported. */
  public SliceCopier() {
    this(Scheduler.SYSTEM, FETCHERS);
  }

  /**
   * Creates a copier for extents that are not imported.
   *
   * @param fetchers runs the blocking GETs, at most 64 for each copy
   */
  public SliceCopier(Scheduler scheduler, Executor fetchers) {
    this(
        scheduler,
        fetchers,
        (object, sliceOffset, into) -> {
          throw new IllegalArgumentException("this copier cannot read imported extents");
        });
  }

  public SliceCopier(ImportedRangeReader imported) {
    this(Scheduler.SYSTEM, FETCHERS, imported);
  }

  private SliceCopier(Scheduler scheduler, Executor fetchers, ImportedRangeReader imported) {
    this.scheduler = scheduler;
    this.fetchers = fetchers;
    this.imported = imported;
  }

  /** Returns an upper bound for the memory that {@link #write} uses for these extents. */
  public static int memoryBytes(List<Extent> visible) {
    long[] objectBytes = {0};
    ReferencedObjectSet.of(visible).forEach((slice, block, length) -> objectBytes[0] += length);
    return blockBytes(visible) + (int) Math.min(objectBytes[0], BATCH_BYTES);
  }

  private static int blockBytes(List<Extent> visible) {
    return Math.min(ChunkLayout.BLOCK_BYTES, visible.stream().mapToInt(Extent::getLength).sum());
  }

  /** Objects that the caller has in memory. The defaults hold nothing. */
  public interface ObjectCache {
    /** Returns the whole object, which the copier does not modify, or null. */
    default @Nullable ByteBuffer find(String key) {
      return null;
    }

    /**
     * Reads a whole block that {@link #find} lacks, or returns false for a plain GET. Called in
     * parallel.
     */
    default boolean tryLoad(long slice, int index, ByteBuffer into) throws IOException {
      return false;
    }

    /** Offers an object. The buffers are valid only during the call, and must not be modified. */
    default void offer(String key, List<ByteBuffer> content) {}
  }

  /** Checked before each object is written; throws to abort the copy. */
  @FunctionalInterface
  public interface WriteGuard {
    void require() throws IOException;
  }

  /** Returns the visible extents remapped to the new slice, with adjacent extents merged. */
  public static List<Extent> remap(List<Extent> visible, SliceId slice) {
    int length = visible.stream().mapToInt(Extent::getLength).sum();
    List<Extent> placed = new ArrayList<>();
    int offset = 0;
    for (Extent piece : visible) {
      Extent last = placed.isEmpty() ? null : placed.get(placed.size() - 1);
      if (last != null && last.getChunkOffset() + last.getLength() == piece.getChunkOffset()) {
        placed.set(
            placed.size() - 1,
            last.toBuilder().setLength(last.getLength() + piece.getLength()).build());
      } else {
        placed.add(
            Extent.newBuilder()
                .setChunkOffset(piece.getChunkOffset())
                .setLength(piece.getLength())
                .setSlice(slice.value())
                .setSliceOffset(offset)
                .setSliceLength(length)
                .build());
      }
      offset += piece.getLength();
    }
    return placed;
  }

  /**
   * Writes the objects that {@link #remap} references. After a failure, any subset of them may
   * exist.
   *
   * @param uuid the file system's UUID
   */
  public void write(
      ObjectStore store, String uuid, List<Extent> visible, SliceId slice, WriteGuard guard)
      throws IOException {
    write(store, uuid, visible, slice, guard, new ObjectCache() {});
  }

  /** Writes the objects, offers them to the cache, and fetches only the sources that it lacks. */
  public void write(
      ObjectStore store,
      String uuid,
      List<Extent> visible,
      SliceId slice,
      WriteGuard guard,
      ObjectCache cache)
      throws IOException {
    SourceReader sources = new SourceReader(store, uuid, cache);
    ByteBuffer block = ByteBuffer.allocate(blockBytes(visible));
    int index = 0;
    for (int i = 0; i < visible.size(); i++) {
      Extent piece = visible.get(i);
      int done = 0;
      while (done < piece.getLength()) {
        int from = piece.getSliceOffset() + done;
        int count = Math.min(piece.getLength() - done, block.remaining());
        if (piece.getSlice() == 0) {
          block.put(new byte[count]);
        } else if (piece.hasImported()) {
          imported.read(piece.getImported(), from, List.of(block.slice(block.position(), count)));
          block.position(block.position() + count);
        } else {
          int oldIndex = from / ChunkLayout.BLOCK_BYTES;
          int oldLength = ChunkLayout.blockLength(piece.getSliceLength(), oldIndex);
          int within = from - oldIndex * ChunkLayout.BLOCK_BYTES;
          count = Math.min(count, oldLength - within);
          block.put(
              sources.read(visible.subList(i, visible.size()), oldIndex).slice(within, count));
        }
        done += count;
        if (!block.hasRemaining()) {
          guard.require();
          flush(block, store, uuid, slice, index++, cache);
        }
      }
    }
    if (block.position() > 0) {
      guard.require();
      flush(block, store, uuid, slice, index, cache);
    }
  }

  private static void flush(
      ByteBuffer block, ObjectStore store, String uuid, SliceId slice, int index, ObjectCache cache)
      throws IOException {
    block.flip();
    String key = ObjectKeys.block(uuid, slice.value(), index, block.remaining());
    store.putAndWait(key, List.of(block.duplicate()));
    cache.offer(key, List.of(block));
    block.clear();
  }

  /**
   * Reads source objects in parallel batches. Each is read whole, even if little of it is visible,
   * so that its checksum is verified and corrupt data is never rewritten with a valid checksum.
   */
  private final class SourceReader {
    private final ObjectStore store;
    private final String uuid;
    private final ObjectCache cache;
    private final Map<Source, ByteBuffer> batch = new HashMap<>();

    private record Source(String key, long slice, int index, int length) {}

    SourceReader(ObjectStore store, String uuid, ObjectCache cache) {
      this.store = store;
      this.uuid = uuid;
      this.cache = cache;
    }

    /** Returns a block of the first of the extents that remain to be copied. */
    ByteBuffer read(List<Extent> remaining, int index) throws IOException {
      Source source = source(remaining.get(0), index);
      if (!batch.containsKey(source)) {
        fetch(nextBatch(remaining, index));
      }
      return Objects.requireNonNull(batch.get(source));
    }

    private Source source(Extent piece, int index) {
      int length = ChunkLayout.blockLength(piece.getSliceLength(), index);
      return new Source(
          ObjectKeys.block(uuid, piece.getSlice(), index, length), piece.getSlice(), index, length);
    }

    private Set<Source> nextBatch(List<Extent> remaining, int firstIndex) {
      Set<Source> next = new LinkedHashSet<>();
      int bytes = 0;
      for (Extent piece : remaining) {
        if (piece.getSlice() == 0 || piece.hasImported()) {
          continue;
        }
        int first = next.isEmpty() ? firstIndex : piece.getSliceOffset() / ChunkLayout.BLOCK_BYTES;
        int last = (piece.getSliceOffset() + piece.getLength() - 1) / ChunkLayout.BLOCK_BYTES;
        for (int index = first; index <= last; index++) {
          Source source = source(piece, index);
          bytes += next.contains(source) ? 0 : source.length;
          if (bytes > BATCH_BYTES || next.size() == BATCH_OBJECTS) {
            return next;
          }
          next.add(source);
        }
      }
      return next;
    }

    private void load(Source source, ByteBuffer whole) {
      try {
        if (!cache.tryLoad(source.slice, source.index, whole.duplicate())) {
          store.get(source.key, source.length, 0, source.length, List.of(whole.duplicate()));
        }
      } catch (IOException e) {
        throw new CompletionException(e);
      }
    }

    private void fetch(Set<Source> next) throws IOException {
      batch.keySet().retainAll(next);
      List<CompletableFuture<Void>> gets = new ArrayList<>();
      for (Source source : next) {
        if (batch.computeIfAbsent(source, absent -> cache.find(absent.key)) == null) {
          ByteBuffer whole = ByteBuffer.allocate(source.length);
          batch.put(source, whole);
          gets.add(CompletableFuture.runAsync(() -> load(source, whole), fetchers));
        }
      }
      try {
        scheduler.await(CompletableFuture.allOf(gets.toArray(CompletableFuture<?>[]::new)));
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while reading the objects to compact");
      } catch (ExecutionException e) {
        if (e.getCause() instanceof IOException failure) {
          throw failure;
        }
        throw new IllegalStateException("cannot read the objects to compact", e);
      }
    }
  }
}
