package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.entity.codec.v2.LogEntryV2CodecFactory;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.DamageMarker;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RocksDbFiles;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowSalvager;
import io.curvefs.metaserver.store.SalvageKeys;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads the replicas of a metaserver that is not running. Of a damaged replica, it reads the latest
 * state that it can verify. Not thread-safe.
 */
public final class StoppedReplicas implements AutoCloseable {
  /** Limits the search for the time of the last change. */
  private static final int ENTRIES_SEARCHED_MAX = 1000;

  /** The current store of the logs, and then those that repairs have set aside, if they open. */
  private final List<SharedRaftLogStore> stores = new ArrayList<>();

  private final Consumer<String> onDamage;

  private StoppedReplicas(Consumer<String> onDamage) {
    this.onDamage = onDamage;
  }

  /**
   * Opens the directory of the shared Raft logs.
   *
   * @param onDamage gets a description of each defect that makes this class use an earlier state
   */
  public static StoppedReplicas open(Path logs, Consumer<String> onDamage) throws IOException {
    JRaftHost.configureLibraries();
    StoppedReplicas replicas = new StoppedReplicas(onDamage);
    try {
      replicas.stores.add(SharedRaftLogStore.open(logs, problem -> {}));
    } catch (DamagedDataException e) {
      replicas.report(e);
      replicas.addDamaged(logs);
    }
    List<DamageMarker.SetAside> repairs = new DamageMarker(logs).repairs();
    if (!repairs.isEmpty()) {
      replicas.addDamaged(repairs.get(repairs.size() - 1).directory());
    }
    return replicas;
  }

  /** Verifies the rows, snapshot and vote in a replica's directory. Changes no file. */
  public static void verify(Path directory) throws IOException {
    RocksDbFiles.verifyClosed(directory.resolve(JRaftHost.STATE));
    SnapshotFiles snapshot = SnapshotFiles.newest(directory);
    if (snapshot != null) {
      snapshot.verify(bytes -> {});
    }
    VoteFile.read(VoteFile.of(directory));
  }

  private void addDamaged(Path logs) throws IOException {
    try {
      stores.add(SharedRaftLogStore.openDamaged(logs));
    } catch (DamagedDataException e) {
      report(e);
    }
  }

  private void report(DamagedDataException damage) {
    onDamage.accept(String.valueOf(damage.getMessage()));
  }

  /** Opens a group's replica, which is valid until this is closed. */
  public Replica replica(RaftGroupId group, Path directory) throws IOException {
    return new Replica(group, directory);
  }

  /** The end of a replica's state. Raft orders two of them by their terms first. */
  public record LogPosition(long term, long index) {
    public boolean isAfter(LogPosition other) {
      return term != other.term ? term > other.term : index > other.index;
    }
  }

  /** One group's rows, Raft snapshot and log. */
  public final class Replica {
    private final Path directory;

    /** Null if the log is lost. */
    private @Nullable SharedRaftLogStore logs;

    private int log;
    private long logStart = Long.MAX_VALUE;
    private long logEnd;
    private SnapshotMeta snapshot = SnapshotMeta.getDefaultInstance();
    private @Nullable SnapshotFiles snapshotFiles;

    private Replica(RaftGroupId group, Path directory) throws IOException {
      this.directory = directory;
      String problem = new DamageMarker(directory).problem();
      if (problem != null) {
        onDamage.accept(problem);
      }
      try {
        findLog(group);
      } catch (DamagedDataException e) {
        logs = null;
        logEnd = 0;
        report(e);
      }
      try {
        SnapshotFiles newest = SnapshotFiles.newest(directory);
        snapshot = newest == null ? snapshot : newest.readDescription();
        snapshotFiles = newest;
      } catch (DamagedDataException e) {
        report(e);
      }
    }

    private void findLog(RaftGroupId group) throws IOException {
      for (SharedRaftLogStore store : stores) {
        List<Integer> numbers = store.logsOf(group);
        if (!numbers.isEmpty()) {
          try {
            log = new RaftLogLinkFile(group, directory.resolve(JRaftHost.LOG), store).resolve(true);
          } catch (RaftLogLostException e) {
            report(e);
            log = numbers.get(numbers.size() - 1);
          }
          use(store);
          return;
        }
      }
      if (stores.isEmpty()) {
        throw new RaftLogLostException("the Raft log of " + directory + " is lost");
      }
      // This converts a log of release 0.1, and otherwise fails.
      log =
          new RaftLogLinkFile(group, directory.resolve(JRaftHost.LOG), stores.get(0)).resolve(true);
      use(stores.get(0));
    }

    private void use(SharedRaftLogStore store) throws IOException {
      logs = store;
      logStart = Objects.requireNonNull(store.head(log)).first();
      logEnd = store.last(log);
    }

    /** Whether the replica has ever had an entry, as far as its remaining files show. */
    public boolean hasEntries() {
      return logs == null || lastIndex() > 0;
    }

    /** Returns the index of the last entry, or 0 if the replica is empty. */
    public long lastIndex() {
      return Math.max(logEnd, snapshot.getLastIncludedIndex());
    }

    /** Returns the term of the last entry, or an earlier term if that entry is damaged. */
    public long lastTerm() throws IOException {
      com.alipay.sofa.jraft.entity.LogEntry last =
          logEnd > snapshot.getLastIncludedIndex() ? entry(logEnd) : null;
      return last != null ? last.getId().getTerm() : Math.max(1, snapshot.getLastIncludedTerm());
    }

    /** Returns the last entry in a {@link #copyTo copy}, possibly with an earlier term. */
    public LogPosition endOf(ReplicaRowStore copy) throws IOException {
      long index = GroupStateMachine.storedIndex(copy);
      com.alipay.sofa.jraft.entity.LogEntry last = entry(index);
      long term = index >= snapshot.getLastIncludedIndex() ? snapshot.getLastIncludedTerm() : 0;
      return new LogPosition(last != null ? last.getId().getTerm() : term, index);
    }

    /**
     * Returns the time of the last change in a {@link #copyTo copy}, or null if the log lacks it.
     */
    public @Nullable Timestamp lastChange(ReplicaRowStore copy) throws IOException {
      long end = Math.min(logEnd, GroupStateMachine.storedIndex(copy));
      for (long index = end; index >= Math.max(logStart, end - ENTRIES_SEARCHED_MAX); index--) {
        LogEntry change = change(entry(index));
        if (change != null && change.getTime().getSeconds() > 0) {
          return change.getTime();
        }
      }
      return null;
    }

    /**
     * Copies the rows and applies the whole log to the copy, as a new leader would. A follower
     * cannot tell which of its last entries were committed and acknowledged. The copy ends before
     * the first damaged entry.
     *
     * @param target must not exist
     * @return the copy, which the caller closes
     * @throws DamagedDataException if no state of the replica can be verified
     */
    public ReplicaRowStore copyTo(
        Path target, LogEntryApplier<?> applier, SharedRocksDbMemory memory) throws IOException {
      return replay(copySoundRows(target, memory), applier);
    }

    /**
     * Like {@link #copyTo}, for a replica whose rows and snapshot are both damaged. The copy has
     * the rows that {@link RowSalvager} finds, and lacks the changes of the log that need other
     * rows.
     */
    public ReplicaRowStore salvageTo(
        Path target, LogEntryApplier<?> applier, SharedRocksDbMemory memory) throws IOException {
      ReplicaRowStore copy = ReplicaRowStore.open(target, memory, damage -> {});
      try {
        // The rows come first, because they have rewritten some of what the snapshot has lost.
        if (!salvage(directory.resolve(JRaftHost.STATE), 0, copy, memory)
            && snapshotFiles != null) {
          var unused = salvage(snapshotFiles.rows(), snapshot.getLastIncludedIndex(), copy, memory);
        }
      } catch (IOException | RuntimeException e) {
        copy.close();
        throw e;
      }
      return replay(copy, applier);
    }

    /**
     * Returns false, and copies nothing, if it is unknown which entries the rows include.
     *
     * @param knownIndex the last of those entries, or 0 if only the rows can tell
     */
    private boolean salvage(
        Path rows, long knownIndex, ReplicaRowStore copy, SharedRocksDbMemory memory)
        throws IOException {
      try (RowSalvager salvager = new RowSalvager(rows, memory)) {
        long index = Math.max(knownIndex, salvager.appliedIndex());
        if (index == 0 || index < snapshot.getLastIncludedIndex()) {
          return false;
        }
        salvager.copyTo(copy);
        write(copy, new WriteSet(copy), index);
        return true;
      } catch (DamagedDataException e) {
        report(e);
        return false;
      }
    }

    private static void write(ReplicaRowStore copy, WriteSet changes, long index) {
      changes.put(RowKeys.appliedIndex(), ByteBuffer.allocate(Long.BYTES).putLong(index).array());
      copy.write(changes);
    }

    /** Applies the rest of the log to a copy, which it closes on a failure. */
    private ReplicaRowStore replay(ReplicaRowStore copy, LogEntryApplier<?> applier)
        throws IOException {
      try {
        boolean hasLostRows = copy.get(SalvageKeys.marker()) != null;
        long applied = GroupStateMachine.storedIndex(copy);
        if (hasLostRows && applied < logEnd) {
          onDamage.accept(
              "of the last %d entries in the Raft log of %s, those that need a lost row have no effect"
                  .formatted(logEnd - applied, directory));
        }
        if (logs != null && applied > lastIndex()) {
          onDamage.accept(
              "the rows in %s are at entry %d, but their Raft log ends at entry %d"
                  .formatted(directory, applied, lastIndex()));
        }
        // Without rows, a log that has been cut is of no use, but is not damaged either.
        for (long index = applied + 1; index <= logEnd && (applied > 0 || logStart <= 1); index++) {
          com.alipay.sofa.jraft.entity.LogEntry entry = entry(index);
          if (entry == null) {
            onDamage.accept(
                "entry %d of the %d in the Raft log of %s is missing or corrupt"
                    .formatted(index, logEnd, directory));
            break;
          }
          WriteSet changes = new WriteSet(copy.writerView());
          LogEntry change = change(entry);
          if (change != null) {
            applier.apply(change, index, changes);
          }
          write(copy, changes, index);
        }
        if (GroupStateMachine.storedIndex(copy) == 0) {
          throw new DamagedDataException(directory + " has no complete state that can be verified");
        }
        return copy;
      } catch (IOException | RuntimeException e) {
        copy.close();
        throw e;
      }
    }

    /** Copies the newer of the rows and the snapshot. If both are damaged, the copy is empty. */
    private ReplicaRowStore copySoundRows(Path target, SharedRocksDbMemory memory)
        throws IOException {
      try (ReplicaRowStore rows =
          ReplicaRowStore.open(directory.resolve(JRaftHost.STATE), memory, damage -> {})) {
        rows.checkpoint(target);
        RocksDbFiles.verify(target, bytes -> {});
      } catch (DamagedDataException e) {
        report(e);
        LocalFiles.deleteTree(target);
      }
      ReplicaRowStore copy = ReplicaRowStore.open(target, memory, damage -> {});
      try {
        if (snapshotFiles != null
            && GroupStateMachine.storedIndex(copy) < snapshot.getLastIncludedIndex()) {
          snapshotFiles.verify(bytes -> {});
          copy.restore(snapshotFiles.rows()); // as the server would at its next start
        }
      } catch (DamagedDataException e) {
        report(e);
      } catch (IOException | RuntimeException e) {
        copy.close();
        throw e;
      }
      return copy;
    }

    /** Returns null for an entry of Raft itself, or a damaged one. */
    private @Nullable LogEntry change(com.alipay.sofa.jraft.entity.@Nullable LogEntry entry)
        throws IOException {
      return entry != null && entry.getType() == EntryType.ENTRY_TYPE_DATA
          ? LogEntry.parseFrom(entry.getData())
          : null;
    }

    /** Returns null if the entry is missing or damaged. */
    private com.alipay.sofa.jraft.entity.@Nullable LogEntry entry(long index) throws IOException {
      try {
        byte[] content = logs == null ? null : logs.read(log, index);
        com.alipay.sofa.jraft.entity.LogEntry entry =
            content == null ? null : LogEntryV2CodecFactory.getInstance().decoder().decode(content);
        return entry == null || entry.isCorrupted() ? null : entry;
      } catch (DamagedDataException e) {
        return null;
      }
    }
  }

  @Override
  public void close() {
    stores.forEach(SharedRaftLogStore::close);
  }
}
