package io.curvefs.metaserver.raft;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.DamageMarker;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.RocksDbFiles;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.slice.FormatVersion;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.rocksdb.Checkpoint;
import org.rocksdb.CompressionType;
import org.rocksdb.Options;
import org.rocksdb.Range;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.SizeApproximationFlag;
import org.rocksdb.Slice;
import org.rocksdb.SstPartitionerFixedPrefixFactory;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the logs of all Raft groups of a process in one RocksDB, identified by number, so that
 * concurrent writes of several groups share one fsync. Every change is durable when the method
 * returns, even across a power loss. Thread-safe, with one writer per log.
 *
 * <p>With 24 groups and 64 clients, creates reach 0.75 to 0.87 of the rate of one group. With a
 * RocksDB for each group they reach 0.6 to 0.7, and write twice the bytes ({@code bench/run
 * raft-groups}). With 24 logs of 10 MB the store takes up to 0.7 GB, and longer logs have the same
 * overhead.
 */
final class SharedRaftLogStore implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(SharedRaftLogStore.class);

  /**
   * The first version with this layout; see {@link LegacyRaftLog} for the one before. The store
   * later records the cluster's format version instead.
   */
  private static final byte[] FORMAT = {2};

  private static final byte[] NOTHING = {};

  private static final long MEMTABLE_BYTES = 64L << 20;

  /**
   * Target SST file size. Only the newest files mix entries of several logs, so truncating a log
   * frees whole files and retains little more than this size in excess.
   */
  private static final long FILE_BYTES = 8L << 20;

  private static final int BACKGROUND_JOBS = 2;

  /**
   * A stored log entry.
   *
   * @param content the encoded entry; it is not copied and must not be modified afterwards
   * @param isConfiguration whether the entry changes the group's members
   */
  @SuppressWarnings("ArrayRecordComponent") // never compared
  record Entry(long index, byte[] content, boolean isConfiguration) {}

  private final Path directory;
  private final Options options;
  private final SstPartitionerFixedPrefixFactory files;
  private final WriteOptions synced = new WriteOptions().setSync(true);
  private final ReadOptions reading = new ReadOptions();
  private final RocksDB db;

  /** Guards the native handle, because JRaft's threads may still call after close. */
  private final ReentrantReadWriteLock closing = new ReentrantReadWriteLock();

  private boolean closed;
  private final NavigableMap<Integer, RaftLogHeader> heads = new ConcurrentSkipListMap<>();

  private volatile int formatVersion;

  /**
   * The highest log number created, even if that log was deleted: the deletion of its files may
   * still be pending.
   */
  @GuardedBy("this")
  private int newest;

  /**
   * Deletes files, and syncs the position, in the background. Tasks submitted after close are
   * discarded, and their files remain.
   */
  private final ScheduledExecutorService sweeper =
      new ScheduledThreadPoolExecutor(
          1,
          new DefaultThreadFactory("raft-log-sweeper", true),
          new ThreadPoolExecutor.DiscardPolicy());

  private final Consumer<String> onDamage;

  /** Null until the store is loaded, and if it is only read. */
  private volatile @Nullable SyncedLogPosition position;

  private SharedRaftLogStore(
      Path directory,
      Options options,
      SstPartitionerFixedPrefixFactory files,
      RocksDB db,
      Consumer<String> onDamage) {
    this.onDamage = onDamage;
    this.directory = directory;
    this.options = options;
    this.files = files;
    this.db = db;
  }

  /**
   * Opens the store in a directory, creating it if absent.
   *
   * @param onDamage gets the cause if the open store turns out to be damaged
   * @throws DamagedDataException if the store has lost acknowledged writes, or was marked as
   *     damaged. Its files are then unchanged
   * @throws IOException with a one-line message that names the directory and the problem
   */
  static SharedRaftLogStore open(Path directory, Consumer<String> onDamage) throws IOException {
    Files.createDirectories(directory);
    String problem = new DamageMarker(directory).problem();
    if (problem != null) {
      throw new DamagedDataException(problem);
    }
    SyncedLogPosition.verify(directory);
    return open(directory, /* isReadOnly= */ false, onDamage);
  }

  /** Opens a damaged store for reading. Each log ends before the first write that was lost. */
  static SharedRaftLogStore openDamaged(Path directory) throws IOException {
    return open(directory, /* isReadOnly= */ true, problem -> {});
  }

  private static SharedRaftLogStore open(
      Path directory, boolean isReadOnly, Consumer<String> onDamage) throws IOException {
    SstPartitionerFixedPrefixFactory files =
        new SstPartitionerFixedPrefixFactory(RaftLogKeys.KIND_BYTES);
    Options options =
        new Options()
            .setCreateIfMissing(true)
            .setWriteBufferSize(MEMTABLE_BYTES)
            .setTargetFileSizeBase(FILE_BYTES)
            .setMaxBytesForLevelBase(MEMTABLE_BYTES)
            .setSstPartitionerFactory(files)
            .setMaxBackgroundJobs(BACKGROUND_JOBS)
            // otherwise writers that share an fsync are woken twice
            .setAllowConcurrentMemtableWrite(false)
            .setEnableWriteThreadAdaptiveYield(false) // an fsync takes too long to spin for
            .setCompressionType(CompressionType.LZ4_COMPRESSION)
            .setKeepLogFileNum(SharedRocksDbMemory.LOG_FILES_KEPT)
            .setMaxLogFileSize(SharedRocksDbMemory.LOG_FILE_BYTES_MAX);
    try {
      RocksDB db =
          isReadOnly
              ? RocksDB.openReadOnly(options, directory.toString())
              : RocksDB.open(options, directory.toString());
      SharedRaftLogStore store = new SharedRaftLogStore(directory, options, files, db, onDamage);
      boolean known = false;
      try {
        if (!isReadOnly) {
          store.position = new SyncedLogPosition(directory, db);
          store.sweeper.scheduleWithFixedDelay(store::syncPosition, 1, 1, TimeUnit.SECONDS);
        }
        store.load();
        known = true;
        return store;
      } finally {
        if (!known) {
          store.close();
        }
      }
    } catch (RocksDBException e) {
      throw RocksDbFiles.failure("cannot open the Raft logs in " + directory, e);
    }
  }

  private void load() throws IOException, RocksDBException {
    byte[] format = db.get(RaftLogKeys.format());
    if (format == null && position == null) {
      throw new DamagedDataException(
          "the Raft logs in " + directory + " have lost their first write");
    } else if (format == null) {
      db.put(synced, RaftLogKeys.format(), FORMAT);
    } else if (format.length != 1 || format[0] < FORMAT[0] || format[0] > FormatVersion.CURRENT) {
      throw new IOException(
          "the Raft logs in " + directory + " were written by a newer curvefs: start that version");
    }
    formatVersion = format == null ? FORMAT[0] : format[0];
    try (RocksIterator rows = db.newIterator(reading)) {
      rows.seek(RaftLogKeys.head(1));
      while (rows.isValid()) {
        int number = RaftLogKeys.log(rows.key());
        if (Arrays.equals(rows.key(), RaftLogKeys.head(number))) {
          heads.put(number, RaftLogHeader.parse(rows.value()));
        }
        rows.seek(RaftLogKeys.end(number));
      }
      rows.status();
    }
  }

  /** Raises the format version, so that versions without its features no longer start here. */
  void recordFormat(int version) throws IOException {
    byte[] format = {(byte) version};
    use(
        open -> {
          if (Arrays.compare(open.get(RaftLogKeys.format()), format) < 0) {
            open.put(synced, RaftLogKeys.format(), format);
            log.info(
                "raised the format version from {} to {}: releases without it can no longer open this data directory",
                formatVersion,
                format[0]);
            formatVersion = format[0];
          }
          return true;
        });
  }

  int formatVersion() {
    return formatVersion;
  }

  Path directory() {
    return directory;
  }

  private interface DbOperation<T> {
    T apply(RocksDB open) throws RocksDBException, IOException;
  }

  private <T> T use(DbOperation<T> use) throws IOException {
    closing.readLock().lock();
    try {
      if (closed) {
        throw new IOException("the Raft logs in " + directory + " are closed");
      }
      return use.apply(db);
    } catch (RocksDBException e) {
      IOException failure = RocksDbFiles.failure("the Raft logs in " + directory, e);
      if (failure instanceof DamagedDataException) {
        reportDamage(String.valueOf(failure.getMessage()));
      }
      throw failure;
    } finally {
      closing.readLock().unlock();
    }
  }

  /** Reports that the store has lost or changed what was written to it. */
  void reportDamage(String problem) {
    onDamage.accept(problem);
  }

  private void syncPosition() {
    SyncedLogPosition recorded = position;
    try {
      if (recorded != null) {
        use(
            open -> {
              recorded.sync(open);
              return NOTHING;
            });
      }
    } catch (IOException e) {
      log.debug("cannot sync the position of the Raft logs", e); // the next write reports the disk
    }
  }

  /**
   * Verifies the store's files. This first moves the newest entries from RocksDB's write-ahead log
   * into a table, so damage in that log does no harm afterwards.
   *
   * @param onRead see {@link RocksDbFiles#verify}
   */
  void verifyFiles(LongConsumer onRead) throws IOException {
    Path copy = directory.resolve(JRaftHost.CHECK);
    LocalFiles.deleteTree(copy);
    try {
      use(
          open -> {
            try (Checkpoint checkpoint = Checkpoint.create(open)) {
              checkpoint.createCheckpoint(copy.toString());
            }
            return NOTHING;
          });
      RocksDbFiles.verify(copy, onRead);
    } catch (DamagedDataException e) {
      reportDamage(String.valueOf(e.getMessage()));
      throw e;
    } finally {
      LocalFiles.deleteTree(copy);
    }
  }

  private interface BatchWriter {
    void addTo(WriteBatch batch) throws RocksDBException;
  }

  private void write(BatchWriter changes) throws IOException {
    use(
        open -> {
          try (WriteBatch batch = new WriteBatch()) {
            changes.addTo(batch);
            open.write(synced, batch);
          }
          // Every write is synced, and RocksDB publishes its sequence number only afterwards.
          Objects.requireNonNull(position).advance(open.getLatestSequenceNumber());
          return NOTHING;
        });
  }

  /**
   * Creates an empty log.
   *
   * @return its number, which no other log has had during this instance's lifetime
   */
  synchronized int create(RaftLogHeader head) throws IOException {
    int number = Math.max(newest, heads.isEmpty() ? 0 : heads.lastKey()) + 1;
    newest = number;
    write(batch -> batch.put(RaftLogKeys.head(number), head.bytes()));
    heads.put(number, head);
    return number;
  }

  /** Returns the log's header, or null if there is no such log. */
  @Nullable RaftLogHeader head(int number) {
    return heads.get(number);
  }

  /** Returns the numbers of a group's logs in creation order. */
  List<Integer> logsOf(RaftGroupId group) {
    return heads.entrySet().stream()
        .filter(head -> head.getValue().group().equals(group))
        .map(Map.Entry::getKey)
        .toList();
  }

  void delete(int number) throws IOException {
    write(batch -> batch.deleteRange(RaftLogKeys.head(number), RaftLogKeys.end(number)));
    heads.remove(number);
    sweep(RaftLogKeys.head(number), RaftLogKeys.end(number));
  }

  void append(int number, List<Entry> entries) throws IOException {
    write(
        batch -> {
          for (Entry entry : entries) {
            batch.put(RaftLogKeys.entry(number, entry.index), entry.content);
            if (entry.isConfiguration) {
              batch.put(RaftLogKeys.configuration(number, entry.index), NOTHING);
            }
          }
        });
  }

  byte @Nullable [] read(int number, long index) throws IOException {
    return use(open -> open.get(reading, RaftLogKeys.entry(number, index)));
  }

  /** Returns the index of the last entry, or 0 if the log is empty. */
  long last(int number) throws IOException {
    return use(
        open -> {
          try (RocksIterator rows = open.newIterator(reading)) {
            rows.seekForPrev(RaftLogKeys.end(number));
            rows.status();
            return rows.isValid()
                    && Arrays.compareUnsigned(rows.key(), RaftLogKeys.entry(number, 0)) >= 0
                ? RaftLogKeys.index(rows.key())
                : 0L;
          }
        });
  }

  /** The indexes of the entries that change the members of the group, in their order. */
  List<Long> configurations(int number) throws IOException {
    return use(
        open -> {
          List<Long> indexes = new ArrayList<>();
          try (RocksIterator rows = open.newIterator(reading)) {
            rows.seek(RaftLogKeys.configuration(number, 0));
            while (rows.isValid()
                && Arrays.compareUnsigned(rows.key(), RaftLogKeys.entry(number, 0)) < 0) {
              indexes.add(RaftLogKeys.index(rows.key()));
              rows.next();
            }
            rows.status();
          }
          return indexes;
        });
  }

  /** Removes the entries before an index, which becomes the log's first index. */
  void truncatePrefix(int number, long first) throws IOException {
    changeHead(number, first, 0, first);
    // Files with only removed entries are deleted immediately; compaction removes the rest.
    sweep(RaftLogKeys.entry(number, 0), RaftLogKeys.entry(number, first));
  }

  /** Removes all entries. The log continues at the given index. */
  void clear(int number, long next) throws IOException {
    changeHead(number, next, 0, Long.MAX_VALUE);
    sweep(RaftLogKeys.entry(number, 0), RaftLogKeys.end(number));
  }

  private void changeHead(int number, long first, long from, long to) throws IOException {
    RaftLogHeader old = heads.get(number);
    if (old == null) {
      throw new IOException("the Raft logs in " + directory + " have no log " + number);
    }
    RaftLogHeader head = new RaftLogHeader(old.group(), first);
    write(
        batch -> {
          batch.put(RaftLogKeys.head(number), head.bytes());
          remove(batch, number, from, to);
        });
    heads.put(number, head);
  }

  /** Removes the entries after an index. */
  void truncateSuffix(int number, long last) throws IOException {
    write(batch -> remove(batch, number, last + 1, Long.MAX_VALUE));
  }

  private static void remove(WriteBatch batch, int number, long from, long to)
      throws RocksDBException {
    batch.deleteRange(RaftLogKeys.entry(number, from), RaftLogKeys.entry(number, to));
    batch.deleteRange(
        RaftLogKeys.configuration(number, from), RaftLogKeys.configuration(number, to));
  }

  private void sweep(byte[] from, byte[] to) {
    sweeper.execute(
        () -> {
          try {
            use(
                open -> {
                  open.deleteFilesInRanges(open.getDefaultColumnFamily(), List.of(from, to), false);
                  return NOTHING;
                });
          } catch (IOException e) {
            log.warn("cannot delete the files of a truncated log yet", e);
          }
        });
  }

  /** Returns RocksDB's estimate of a log's size on disk. */
  long bytes(int number) throws IOException {
    return use(
        open -> {
          try (Slice from = new Slice(RaftLogKeys.head(number));
              Slice to = new Slice(RaftLogKeys.end(number))) {
            return open.getApproximateSizes(
                    List.of(new Range(from, to)),
                    SizeApproximationFlag.INCLUDE_FILES,
                    SizeApproximationFlag.INCLUDE_MEMTABLES)[0];
          }
        });
  }

  @Override
  public void close() {
    sweeper.shutdownNow();
    syncPosition();
    closing.writeLock().lock();
    try {
      if (!closed) {
        closed = true;
        db.close();
        reading.close();
        synced.close();
        options.close();
        files.close();
        SyncedLogPosition recorded = position;
        if (recorded != null) {
          recorded.close();
        }
      }
    } catch (IOException e) {
      log.warn("cannot close the Raft logs in {}", directory, e);
    } finally {
      closing.writeLock().unlock();
    }
  }
}
