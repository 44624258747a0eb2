package io.curvefs.metaserver.store;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.rocksdb.Checkpoint;
import org.rocksdb.FlushOptions;
import org.rocksdb.Options;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.Snapshot;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the rows of one group's replica in RocksDB. The write-ahead log is disabled because the
 * Raft log serves that purpose. Rows written after the last flush are lost in a crash and are
 * replayed from the Raft log, so the applied index is written in the same batch as the rows.
 * Thread-safe, with a single writer.
 *
 * <p>A write-ahead log would write 40 % more bytes, and cost 25 % of the put throughput with 64
 * clients.
 */
public final class ReplicaRowStore implements RowView, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(ReplicaRowStore.class);

  /** The RocksDB file that names the current manifest. */
  private static final String CURRENT = "CURRENT";

  private final Path directory;
  private final SharedRocksDbMemory resources;
  private final RowCache rowCache;
  private final EmptyRangeCache emptyRanges;
  private final RunningTotals totals = new RunningTotals();

  /** Guards the native handle against being replaced under a reader. */
  private final ReentrantReadWriteLock handleLock = new ReentrantReadWriteLock();

  private final ReadOptions readOptions = new ReadOptions();
  private final WriteOptions writeOptions = new WriteOptions().setDisableWAL(true);

  private final Consumer<String> onDamage;
  private final Executor compactions;
  private final boolean isDamaged;
  private TombstoneCompactor compactor;
  private Options options;
  private @Nullable RocksDB db;
  private boolean isClosed;

  private ReplicaRowStore(
      Path directory,
      SharedRocksDbMemory resources,
      Options options,
      RocksDB db,
      Executor compactions,
      Consumer<String> onDamage) {
    this.isDamaged = options.disableAutoCompactions();
    this.onDamage = onDamage;
    this.directory = directory;
    this.resources = resources;
    this.rowCache = resources.rowCache();
    this.emptyRanges = new EmptyRangeCache(rowCache);
    this.options = options;
    this.db = db;
    this.compactions = compactions;
    this.compactor = new TombstoneCompactor(db, compactions);
  }

  /** Opens a store for an offline task, whose scans start no compactions. */
  public static ReplicaRowStore open(
      Path directory, SharedRocksDbMemory resources, Consumer<String> onDamage) throws IOException {
    return open(directory, resources, task -> {}, onDamage);
  }

  /**
   * Opens the store in a directory, creating it if absent. Removes the leftovers of an interrupted
   * restore.
   *
   * @param compactions runs the tasks of {@link TombstoneCompactor}; must not block or reject
   * @param onDamage called with the reason each time a call finds damage; must not block on the
   *     store
   * @throws IOException if another process has the store open, or it is damaged
   */
  public static ReplicaRowStore open(
      Path directory,
      SharedRocksDbMemory resources,
      Executor compactions,
      Consumer<String> onDamage)
      throws IOException {
    return open(directory, resources, resources.options(), compactions, onDamage);
  }

  /**
   * Opens a store that is known to be damaged, and never compacts it. RocksDB would refuse all
   * writes once a compaction has met a corrupt block.
   */
  public static ReplicaRowStore openDamaged(
      Path directory, SharedRocksDbMemory resources, Consumer<String> onDamage) throws IOException {
    return open(
        directory,
        resources,
        resources.options().setDisableAutoCompactions(true),
        task -> {},
        onDamage);
  }

  private static ReplicaRowStore open(
      Path directory,
      SharedRocksDbMemory resources,
      Options options,
      Executor compactions,
      Consumer<String> onDamage)
      throws IOException {
    Files.createDirectories(directory);
    if (!Files.exists(directory.resolve(CURRENT))) {
      LocalFiles.deleteFiles(directory);
    }
    return new ReplicaRowStore(
        directory, resources, options, openDb(directory, options), compactions, onDamage);
  }

  private static RocksDB openDb(Path directory, Options options) throws IOException {
    try {
      return RocksDB.open(options, directory.toString());
    } catch (RocksDBException e) {
      throw RocksDbFiles.failure("cannot open the store in " + directory, e);
    }
  }

  private RocksDB db() {
    RocksDB current = db;
    if (current == null) {
      throw new RowStoreClosedException("the store in " + directory + " is closed");
    }
    return current;
  }

  private RowStoreFailedException failed(RocksDBException e) {
    RowStoreFailedException failure = new RowStoreFailedException(directory, e);
    if (failure.isDamage()) {
      onDamage.accept(String.valueOf(failure.getMessage()));
    }
    return failure;
  }

  @Override
  public byte @Nullable [] get(byte[] key) {
    if (emptyRanges.isKnownEmpty(key)) {
      return null;
    }
    RowCache.CachedRow found = rowCache.find(this, key);
    return found == null ? load(key) : found.copy();
  }

  private byte @Nullable [] load(byte[] key) {
    handleLock.readLock().lock();
    try {
      return db().get(key);
    } catch (RocksDBException e) {
      throw failed(e);
    } finally {
      handleLock.readLock().unlock();
    }
  }

  /**
   * Returns the view for the store's writer, which adds the rows that it reads to the row cache.
   */
  public RowView writerView() {
    return new RowView() {
      @Override
      public byte @Nullable [] get(byte[] key) {
        if (emptyRanges.isEmpty(key, ReplicaRowStore.this)) {
          return null;
        }
        RowCache.CachedRow found = rowCache.find(ReplicaRowStore.this, key);
        if (found != null) {
          return found.copy();
        }
        byte[] value = load(key);
        rowCache.add(ReplicaRowStore.this, key, value == null ? null : value.clone());
        return value;
      }

      @Override
      public List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit) {
        return emptyRanges.isEmpty(prefix, ReplicaRowStore.this)
            ? List.of()
            : ReplicaRowStore.this.scan(prefix, after, limit);
      }

      @Override
      public @Nullable Row lower(byte[] prefix, byte[] key) {
        return ReplicaRowStore.this.lower(prefix, key);
      }
    };
  }

  @Override
  public List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit) {
    handleLock.readLock().lock();
    try (RowPrefixScanner rows = new RowPrefixScanner(db(), readOptions, prefix, compactor)) {
      return rows.scan(after, limit, Long.MAX_VALUE);
    } catch (RocksDBException e) {
      throw failed(e);
    } finally {
      handleLock.readLock().unlock();
    }
  }

  @Override
  public @Nullable Row lower(byte[] prefix, byte[] key) {
    handleLock.readLock().lock();
    try (RowPrefixScanner rows = new RowPrefixScanner(db(), readOptions, prefix, compactor)) {
      return rows.lower(key);
    } catch (RocksDBException e) {
      throw failed(e);
    } finally {
      handleLock.readLock().unlock();
    }
  }

  @Override
  public <K, V> Map<K, V> totals(TableSum<K, V> sum) {
    return totals.get(sum, this);
  }

  /**
   * Takes a snapshot of the rows without blocking writes. Close it promptly, because it keeps old
   * rows on disk.
   *
   * @param fillCache whether to cache the blocks that are read, as point lookups need
   * @throws RowStoreClosedException if the store is closed; reading the snapshot also throws it
   *     once the store is closed or restored
   */
  public RowSnapshot snapshot(boolean fillCache) {
    handleLock.readLock().lock();
    try {
      return new RocksDbSnapshot(db(), fillCache);
    } finally {
      handleLock.readLock().unlock();
    }
  }

  private final class RocksDbSnapshot implements RowSnapshot {
    private final RocksDB frozen;
    private final Snapshot snapshot;
    private final ReadOptions options;

    private RocksDbSnapshot(RocksDB frozen, boolean fillCache) {
      this.frozen = frozen;
      this.snapshot = frozen.getSnapshot();
      this.options = new ReadOptions().setSnapshot(snapshot).setFillCache(fillCache);
    }

    @Override
    public boolean isReadable() {
      handleLock.readLock().lock();
      try {
        return db == frozen;
      } finally {
        handleLock.readLock().unlock();
      }
    }

    private RocksDB requireSameDb() {
      if (db != frozen) {
        throw new RowStoreClosedException("the store in " + directory + " was closed or restored");
      }
      return frozen;
    }

    @Override
    public byte @Nullable [] get(byte[] key) {
      handleLock.readLock().lock();
      try {
        return requireSameDb().get(options, key);
      } catch (RocksDBException e) {
        throw failed(e);
      } finally {
        handleLock.readLock().unlock();
      }
    }

    @Override
    public List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit, long bytesMax) {
      handleLock.readLock().lock();
      try (RowPrefixScanner rows =
          new RowPrefixScanner(requireSameDb(), options, prefix, compactor)) {
        return rows.scan(after, limit, bytesMax);
      } catch (RocksDBException e) {
        throw failed(e);
      } finally {
        handleLock.readLock().unlock();
      }
    }

    @Override
    public @Nullable Row lower(byte[] prefix, byte[] key) {
      handleLock.readLock().lock();
      try (RowPrefixScanner rows =
          new RowPrefixScanner(requireSameDb(), options, prefix, compactor)) {
        return rows.lower(key);
      } catch (RocksDBException e) {
        throw failed(e);
      } finally {
        handleLock.readLock().unlock();
      }
    }

    @Override
    public void close() {
      handleLock.readLock().lock();
      try {
        if (db == frozen) {
          frozen.releaseSnapshot(snapshot);
        }
        options.close();
      } finally {
        handleLock.readLock().unlock();
      }
    }
  }

  /**
   * Size statistics of a store.
   *
   * @param fileBytes the size of the live SST files
   * @param memoryBytes the size of the unflushed rows
   * @param rows the estimated number of rows
   */
  public record SizeStats(long fileBytes, long memoryBytes, long rows) {}

  /** Returns the current size statistics, as reported by RocksDB. */
  public SizeStats sizeStats() {
    handleLock.readLock().lock();
    try {
      RocksDB current = db();
      return new SizeStats(
          current.getLongProperty("rocksdb.live-sst-files-size"),
          current.getLongProperty("rocksdb.cur-size-all-mem-tables"),
          current.getLongProperty("rocksdb.estimate-num-keys"));
    } catch (RocksDBException e) {
      throw failed(e);
    } finally {
      handleLock.readLock().unlock();
    }
  }

  /** Writes all changes atomically. Neither the set nor its contents may be modified afterwards. */
  public void write(WriteSet changes) {
    written(totals.write(changes, this, () -> writeAndCache(changes)));
  }

  private long writeAndCache(WriteSet changes) {
    // Invalidate first: a reader that has seen one new row must not find an old one in the cache.
    changes.forEach(
        (key, value) -> {
          rowCache.remove(this, key);
          emptyRanges.beforePut(key);
        },
        key -> rowCache.remove(this, key));
    long bytes = writeThrough(changes);
    changes.forEach(
        (key, value) -> rowCache.add(this, key, value), key -> rowCache.add(this, key, null));
    return bytes;
  }

  /** Adds rows in bulk, bypassing the row cache. Only before the first {@link #write} or read. */
  public void putAll(List<Row> rows) {
    long bytes;
    handleLock.readLock().lock();
    try (WriteBatch batch = new WriteBatch()) {
      for (Row row : rows) {
        batch.put(row.key(), row.value());
      }
      bytes = writeBatch(batch);
    } catch (RocksDBException e) {
      throw failed(e);
    } finally {
      handleLock.readLock().unlock();
    }
    written(bytes);
  }

  private void written(long bytes) {
    ReplicaRowStore largest = resources.flushPolicy().written(this, bytes);
    if (largest != null) {
      largest.flushIfOpen();
    }
  }

  /** Returns the approximate memory that the rows take until they are flushed. */
  private long writeBatch(WriteBatch batch) throws RocksDBException {
    db().write(writeOptions, batch);
    return batch.getDataSize() + (long) batch.count() * FlushPolicy.ROW_OVERHEAD_BYTES;
  }

  private long writeThrough(WriteSet changes) {
    handleLock.readLock().lock();
    try (WriteBatch batch = new WriteBatch()) {
      changes.forEach(batch::put, batch::delete);
      return writeBatch(batch);
    } catch (RocksDBException e) {
      throw failed(e);
    } finally {
      handleLock.readLock().unlock();
    }
  }

  /**
   * Starts a background flush for the writer of any store, which must neither wait for a restore of
   * this one nor fail with it.
   */
  private void flushIfOpen() {
    if (!handleLock.readLock().tryLock()) {
      return;
    }
    try {
      if (db != null) {
        flushAsync();
      }
    } catch (RowStoreFailedException e) {
      log.warn("cannot flush the store in {}", directory, e); // its own next write fails too
    } finally {
      handleLock.readLock().unlock();
    }
  }

  /** Starts a background flush of all writes so far. */
  public void flushAsync() {
    flush(false);
  }

  /** Flushes all writes to disk and waits for completion. */
  public void flush() {
    flush(true);
  }

  private void flush(boolean wait) {
    resources.flushPolicy().flushed(this);
    handleLock.readLock().lock();
    try (FlushOptions how = new FlushOptions().setWaitForFlush(wait)) {
      db().flush(how);
    } catch (RocksDBException e) {
      throw failed(e);
    } finally {
      handleLock.readLock().unlock();
    }
  }

  /**
   * Writes a consistent copy: hard links to the files, after flushing what is in memory.
   *
   * @param target must not exist
   * @return the names of the files in it
   */
  public List<String> checkpoint(Path target) throws IOException {
    handleLock.readLock().lock();
    try (Checkpoint checkpoint = Checkpoint.create(db())) {
      checkpoint.createCheckpoint(target.toString());
    } catch (RocksDBException e) {
      throw RocksDbFiles.failure("cannot write the checkpoint " + target, e);
    } finally {
      handleLock.readLock().unlock();
    }
    return LocalFiles.list(target).stream().map(file -> file.getFileName().toString()).toList();
  }

  /**
   * Opens a changed copy of this store, which shares its files through hard links.
   *
   * @param target must not exist
   */
  public ReplicaRowStore derive(Path target, DerivedRows rows) throws IOException {
    checkpoint(target);
    ReplicaRowStore copy = open(target, resources, damage -> {});
    try {
      copy.deleteRanges(rows.dropped());
      copy.write(rows.changes());
      return copy;
    } catch (RowStoreFailedException e) {
      copy.close();
      throw new IOException(e.getMessage(), e);
    }
  }

  /** Bypasses the row cache, so the store must not have been read yet. */
  private void deleteRanges(List<KeyRange> ranges) {
    handleLock.readLock().lock();
    try (WriteBatch batch = new WriteBatch()) {
      List<byte[]> bounds = new ArrayList<>();
      for (KeyRange range : ranges) {
        bounds.add(range.begin());
        bounds.add(range.end());
        batch.deleteRange(range.begin(), range.end());
      }
      // The files that lie within a range need not wait for a compaction.
      db().deleteFilesInRanges(db().getDefaultColumnFamily(), bounds, /* includeEnd= */ false);
      db().write(writeOptions, batch);
    } catch (RocksDBException e) {
      throw failed(e);
    } finally {
      handleLock.readLock().unlock();
    }
  }

  /**
   * Replaces all rows with those of a checkpoint. After a failure or a crash during the restore,
   * the store is empty at the next open: CURRENT, without which RocksDB sees no store, is deleted
   * first and written last.
   */
  public void restore(Path checkpoint) throws IOException {
    handleLock.writeLock().lock();
    try {
      if (isClosed) { // the directory may have another user by now
        throw new IOException("the store in " + directory + " is closed");
      }
      closeDb();
      Files.deleteIfExists(directory.resolve(CURRENT));
      LocalFiles.force(directory);
      LocalFiles.deleteFiles(directory);
      for (Path file : LocalFiles.list(checkpoint)) {
        if (!file.endsWith(CURRENT)) {
          linkOrCopy(file, directory.resolve(file.getFileName()));
        }
      }
      Path current = directory.resolve(CURRENT + ".new");
      linkOrCopy(checkpoint.resolve(CURRENT), current);
      LocalFiles.force(directory);
      Files.move(current, directory.resolve(CURRENT), StandardCopyOption.ATOMIC_MOVE);
      LocalFiles.force(directory);
      options = resources.options().setDisableAutoCompactions(isDamaged);
      db = openDb(directory, options);
      compactor = new TombstoneCompactor(db, compactions);
    } finally {
      handleLock.writeLock().unlock();
      totals.clear();
    }
  }

  /**
   * Hard-links SST files, which are immutable. Copies the other files, because opening the store
   * modifies them.
   */
  private static void linkOrCopy(Path file, Path target) throws IOException {
    if (file.toString().endsWith(".sst")) {
      Files.createLink(target, file);
    } else {
      Files.copy(file, target);
    }
    LocalFiles.force(target);
  }

  private void closeDb() {
    rowCache.removeAll(this);
    emptyRanges.clear();
    resources.flushPolicy().flushed(this);
    if (db != null) {
      compactor.close();
      db.close();
      db = null;
      options.close();
    }
  }

  @Override
  public void close() {
    handleLock.writeLock().lock();
    try {
      isClosed = true;
      closeDb();
      readOptions.close();
      writeOptions.close();
    } finally {
      handleLock.writeLock().unlock();
    }
  }
}
