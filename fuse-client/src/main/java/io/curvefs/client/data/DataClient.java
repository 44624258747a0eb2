package io.curvefs.client.data;

import io.curvefs.cache.BlockCache;
import io.curvefs.cache.BlockSource;
import io.curvefs.client.content.Backlog;
import io.curvefs.client.content.ContentListener;
import io.curvefs.client.content.Contents;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.content.OpenContents;
import io.curvefs.client.content.WriteBuffer;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.siblings.SiblingReadAhead;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.slice.Layout;
import io.curvefs.time.WallClock;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** The data path of a mount whose files are stored as objects. Thread-safe. */
public final class DataClient implements Contents {
  private static final int COMMIT_THREADS_MAX = 128;

  private final FileStore store;
  private final ExecutorService background;

  /** Stores whole files in the disk cache, which may be slow or hang. */
  private final ExecutorService keeping =
      Executors.newSingleThreadExecutor(new DefaultThreadFactory("data-keep", true));

  private final ScheduledExecutorService timer;
  private final ContentListener listener;
  private final SiblingReadAhead siblings;
  private final OpenContents<FileData> files;
  private final BlockPlaces places;
  private final AtomicInteger streamedFiles = new AtomicInteger();

  /**
   * Creates the data path.
   *
   * @param objects like {@code cache}, remains owned by the caller
   * @param commitAge the age at which the dirty data of an open file is committed
   * @param opener opens the sinks that make written data durable
   */
  public DataClient(
      NamespaceClient namespace,
      ObjectStore objects,
      BlockCache cache,
      WriteBuffer buffer,
      WallClock clock,
      Duration commitAge,
      ContentListener listener,
      BlockPlaces.Opener opener) {
    this.listener = listener;
    buffer.followUploadWindow(objects::uploadWindowBytes);
    this.background = GrowingPool.of("data-commit", COMMIT_THREADS_MAX);
    this.timer =
        Executors.newSingleThreadScheduledExecutor(new DefaultThreadFactory("data-timer", true));
    this.store =
        new FileStore(
            namespace,
            objects,
            cache,
            buffer,
            new SliceIds(namespace.meta()::session, clock.micros()),
            namespace.meta().fileSystem().getUuid(),
            clock,
            background,
            new WholeFiles(cache::keepWhole, keeping));
    this.files = new OpenContents<>(this::file, FileData::abandon, FileData::hasPending);
    this.places = opener.open(store, timer, files::settled);
    this.siblings = new SiblingReadAhead(namespace, this::fetchAhead);
    places.left().forEach(files::keep);
    timer.scheduleWithFixedDelay(() -> flushOlderThan(commitAge), 1, 1, TimeUnit.SECONDS);
    timer.scheduleWithFixedDelay(this::renewReadAhead, 1, 1, TimeUnit.SECONDS);
  }

  /** Returns a source that reads blocks directly from the object store. */
  public static BlockSource source(ObjectStore objects, String fileSystemUuid) {
    return (id, offset, length, into) -> {
      objects.get(
          ObjectKeys.block(fileSystemUuid, id.slice(), id.index(), id.length()),
          id.length(),
          offset,
          length,
          into);
      for (ByteBuffer filled : into) {
        filled.position(filled.limit());
      }
    };
  }

  private FileData file(InodeId inode) {
    return new FileData(
        store, inode, listener, places, new FileReadAhead(store.cache(), streamedFiles));
  }

  @Override
  public FileData open(InodeId inode) {
    return files.open(inode);
  }

  @Override
  public @Nullable FileData find(InodeId inode) {
    return files.find(inode);
  }

  @Override
  public void close(FileContent file) {
    files.close(file);
  }

  @Override
  public SiblingReadAhead siblings() {
    return siblings;
  }

  private void fetchAhead(FileChunks file) {
    for (IndexedChunk chunk : file.getChunksList()) {
      Blocks.within(
          chunk.getChunk().getExtentsList(),
          0,
          Layout.CHUNK_BYTES,
          (piece, id) -> store.cache().prefetch(id));
    }
  }

  private void renewReadAhead() {
    files.all().forEach(FileData::renewReadAhead);
    store.cache().expire();
  }

  private void flushOlderThan(Duration age) {
    files.all().forEach(file -> file.flushOlderThan(age));
  }

  @Override
  public List<String> flushAll() {
    return files.flushAll();
  }

  @Override
  public void awaitSeen() throws IOException {
    if (places.staged().map(usage -> usage.blocks() > 0).orElse(false)) {
      for (FileData file : files.all()) {
        file.awaitSeen();
      }
    }
  }

  @Override
  public Backlog backlog() {
    return places;
  }

  /** Call {@link #flushAll} first. */
  @Override
  public void close() {
    siblings.close();
    files.all().forEach(FileData::abandon);
    places.close();
    timer.shutdownNow();
    background.shutdownNow();
    keeping.shutdownNow();
  }
}
