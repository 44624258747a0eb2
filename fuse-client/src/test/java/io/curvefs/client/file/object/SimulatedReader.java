package io.curvefs.client.file.object;

import io.curvefs.cache.BlockCache;
import io.curvefs.cache.SimulatedClock;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.client.file.ReadPatternTracker;
import io.curvefs.client.file.cached.CachedBlockReader;
import io.curvefs.client.file.cached.MountReadAhead;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.state.MountState;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicLong;

/** A program that reads cold files through the real {@link ObjectFileReader} and its read-ahead. */
public final class SimulatedReader {
  /** The program's speed while it does not wait: 2 GB/s. */
  public static final int BYTES_PER_NANO = 2;

  /** The size of the kernel's requests. */
  private static final int REQUEST_BYTES = 256 << 10;

  private static final int FOOTER_BYTES = 64 << 10;

  private final ObjectIoContext context;
  private final SimulatedClock clock;
  private final MountReadAhead mount;
  private final ByteBuffer buffer = ByteBuffer.allocate(REQUEST_BYTES);
  private long lastId;

  public SimulatedReader(BlockCache cache, SimulatedClock clock) {
    // Reads of known extents use only the cache.
    this.context =
        new ObjectIoContext(
            null,
            null,
            MountState.inMemory(),
            null,
            cache,
            null,
            null,
            "",
            null,
            Scheduler.SYSTEM,
            null,
            null,
            null,
            null,
            null,
            new AtomicLong(),
            new PageChecksums());
    this.clock = clock;
    this.mount = new MountReadAhead(cache, clock::nanoTime);
  }

  /** Opens a file that was written sequentially and has never been read. */
  public ColdFile open(long length) {
    return new ColdFile(length);
  }

  /** An open file. */
  public final class ColdFile implements AutoCloseable {
    private final InodeId inode = new InodeId(++lastId);
    private final CachedBlockReader readAhead = new CachedBlockReader(mount, inode);
    private final ReadPatternTracker stream = readAhead.stream(context.cache().readAheadCapacity());
    private final ObjectFileReader reader;
    private final long length;

    private ColdFile(long length) {
      this.length = length;
      FileExtentCache extents = new FileExtentCache(null, Scheduler.SYSTEM, inode, null);
      extents.opened(
          new OpenedInode(
              Attributes.of(Inode.newBuilder().setId(inode.value()).build()),
              newChunks(length),
              0));
      this.reader =
          new ObjectFileReader(
              context,
              inode,
              new UncommittedFileWrites(context, inode, extents).overlay(),
              extents,
              readAhead,
              null);
    }

    public void read(long offset, long bytes) throws IOException {
      for (long done = 0; done < bytes; done += REQUEST_BYTES) {
        buffer.clear().limit((int) Math.min(REQUEST_BYTES, bytes - done));
        clock.advance(reader.read(stream, offset + done, buffer, length, true) / BYTES_PER_NANO);
      }
    }

    public void readParquetFooter() throws IOException {
      read(length - FOOTER_BYTES, FOOTER_BYTES);
    }

    @Override
    public void close() {
      readAhead.onLastClose();
    }
  }

  private FileChunks newChunks(long length) {
    FileChunks.Builder chunks = FileChunks.newBuilder();
    for (long at = 0; at < length; at += ChunkLayout.CHUNK_BYTES) {
      int bytes = (int) Math.min(ChunkLayout.CHUNK_BYTES, length - at);
      Extent.Builder extent =
          Extent.newBuilder().setSlice(++lastId).setLength(bytes).setSliceLength(bytes);
      chunks.addChunks(
          IndexedChunk.newBuilder()
              .setIndex(ChunkLayout.chunkIndex(at))
              .setChunk(Chunk.newBuilder().addExtents(extent)));
    }
    return chunks.setChunksKnown(chunks.getChunksCount()).build();
  }
}
