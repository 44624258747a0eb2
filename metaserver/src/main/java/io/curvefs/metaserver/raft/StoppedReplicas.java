package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.entity.codec.v2.LogEntryV2CodecFactory;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.local.LocalSnapshotStorage;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Reads the replicas of a metaserver that is not running. Not thread-safe. */
public final class StoppedReplicas implements AutoCloseable {
  /** Limits the search for the time of the last change. */
  private static final int ENTRIES_SEARCHED_MAX = 1000;

  private final SharedRaftLogStore logs;

  private StoppedReplicas(SharedRaftLogStore logs) {
    this.logs = logs;
  }

  /** Opens the directory of the shared Raft logs. */
  public static StoppedReplicas open(Path logs) throws IOException {
    JRaftHost.configureLibraries();
    return new StoppedReplicas(SharedRaftLogStore.open(logs));
  }

  /** Opens a group's replica, which is valid until this is closed. */
  public Replica replica(RaftGroupId group, Path directory) throws IOException {
    return new Replica(group, directory);
  }

  /** One group's rows, Raft snapshot and log. */
  public final class Replica {
    private final Path directory;
    private final int log;
    private final long logEnd;
    private SnapshotMeta snapshot = SnapshotMeta.getDefaultInstance();
    private @Nullable Path snapshotRows;

    private Replica(RaftGroupId group, Path directory) throws IOException {
      this.directory = directory;
      this.log =
          new RaftLogLinkFile(group, directory.resolve(JRaftHost.LOG), logs)
              .resolve(/* hasRows= */ true);
      this.logEnd = logs.last(log);
      Path snapshots = directory.resolve(JRaftHost.SNAPSHOT);
      if (Files.exists(snapshots)) {
        readSnapshot(snapshots.toString());
      }
    }

    private void readSnapshot(String snapshots) throws IOException {
      LocalSnapshotStorage storage =
          new LocalSnapshotStorage(snapshots, snapshots, new RaftOptions());
      if (!storage.init(null)) {
        throw new IOException("cannot read the snapshots in " + snapshots);
      }
      try (SnapshotReader reader = storage.open()) {
        if (reader != null) {
          snapshot = reader.load();
          snapshotRows = Path.of(reader.getPath(), JRaftHost.STATE);
        }
      }
    }

    /** Returns the index of the last entry, or 0 if the replica is empty. */
    public long lastIndex() {
      return Math.max(logEnd, snapshot.getLastIncludedIndex());
    }

    /** Returns the term of the last entry. */
    public long lastTerm() throws IOException {
      return logEnd > snapshot.getLastIncludedIndex()
          ? entry(logEnd).getId().getTerm()
          : snapshot.getLastIncludedTerm();
    }

    /** Returns the time of the last change, or null if the log no longer has it. */
    public @Nullable Timestamp lastChange() throws IOException {
      RaftLogHeader head = logs.head(log);
      long first = Math.max(head == null ? 1 : head.first(), logEnd - ENTRIES_SEARCHED_MAX);
      for (long index = logEnd; index >= first; index--) {
        LogEntry change = change(index);
        if (change != null && change.getTime().getSeconds() > 0) {
          return change.getTime();
        }
      }
      return null;
    }

    /**
     * Copies the rows and applies the whole log to the copy, as a new leader would. A follower
     * cannot tell which of its last entries were committed and acknowledged.
     *
     * @param target must not exist
     * @return the copy, which the caller closes
     */
    public ReplicaRowStore copyTo(
        Path target, LogEntryApplier<?> applier, SharedRocksDbMemory memory) throws IOException {
      try (ReplicaRowStore rows =
          ReplicaRowStore.open(directory.resolve(JRaftHost.STATE), memory, damage -> {})) {
        if (snapshotRows != null
            && GroupStateMachine.storedIndex(rows) < snapshot.getLastIncludedIndex()) {
          rows.restore(snapshotRows); // as the server would at its next start
        }
        rows.checkpoint(target);
      }
      ReplicaRowStore copy = ReplicaRowStore.open(target, memory, damage -> {});
      try {
        for (long index = GroupStateMachine.storedIndex(copy) + 1; index <= logEnd; index++) {
          WriteSet changes = new WriteSet(copy.writerView());
          LogEntry change = change(index);
          if (change != null) {
            applier.apply(change, index, changes);
          }
          changes.put(
              RowKeys.appliedIndex(), ByteBuffer.allocate(Long.BYTES).putLong(index).array());
          copy.write(changes);
        }
        return copy;
      } catch (IOException | RuntimeException e) {
        copy.close();
        throw e;
      }
    }

    /** Returns null for an entry of Raft itself. */
    private @Nullable LogEntry change(long index) throws IOException {
      com.alipay.sofa.jraft.entity.LogEntry entry = entry(index);
      return entry.getType() == EntryType.ENTRY_TYPE_DATA
          ? LogEntry.parseFrom(entry.getData())
          : null;
    }

    private com.alipay.sofa.jraft.entity.LogEntry entry(long index) throws IOException {
      byte[] content = logs.read(log, index);
      com.alipay.sofa.jraft.entity.LogEntry entry =
          content == null ? null : LogEntryV2CodecFactory.getInstance().decoder().decode(content);
      if (entry == null || entry.isCorrupted()) {
        throw new IOException(
            "entry %d of the Raft log of %s is missing or damaged".formatted(index, directory));
      }
      return entry;
    }
  }

  @Override
  public void close() {
    logs.close();
  }
}
