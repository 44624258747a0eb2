package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.core.DefaultJRaftServiceFactory;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.storage.LogStorage;
import com.alipay.sofa.jraft.storage.RaftMetaStorage;
import com.alipay.sofa.jraft.storage.SnapshotStorage;
import io.curvefs.metaserver.store.DamageMarker;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RocksDbFiles;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Path;
import java.util.function.LongConsumer;

/**
 * The rows, log, vote and snapshots of one replica, which JRaft gets in place of its own storage.
 *
 * <p>Invariant: <b>a replica starts only if these parts fit together.</b> Each part has its own
 * checksums, but a part that is missing or older than the others passes them.
 */
final class ReplicaFiles extends DefaultJRaftServiceFactory {
  private final Path directory;
  private final ReplicaRowStore rows;
  private final RaftGroupLogStorage log;
  private final VerifiedSnapshotStorage snapshots;
  private final VoteFile vote;
  private final long openedIndex;

  /**
   * @throws DamagedDataException if the parts show that the replica has lost entries
   */
  ReplicaFiles(
      Path directory,
      PeerId self,
      ReplicaRowStore rows,
      RaftGroupLogStorage log,
      VerifiedSnapshotStorage snapshots)
      throws IOException {
    this.directory = directory;
    this.rows = rows;
    this.log = log;
    this.snapshots = snapshots;
    LocalFiles.deleteTree(directory.resolve(JRaftHost.CHECK));
    SnapshotFiles snapshot = SnapshotFiles.newest(directory);
    long snapshotIndex = snapshot == null ? 0 : snapshot.readDescription().getLastIncludedIndex();
    long last = Math.max(log.getLastLogIndex(), snapshotIndex);
    long applied = GroupStateMachine.storedIndex(rows);
    if (applied > last) {
      // A leader applies what its followers have stored, even before its own log has it. An old
      // copy of the log looks the same, so the replica must be copied again in either case.
      boolean hasLed = last > 0 && new VoteFile(directory, true).getVotedFor().equals(self);
      throw new DamagedDataException(
          "the rows in %s are at entry %d, but their Raft log ends at entry %d%s"
              .formatted(directory, applied, last, hasLed ? DamageMarker.LAGGING_LOG : ""));
    }
    if (log.getFirstLogIndex() > snapshotIndex + 1) {
      throw new DamagedDataException(
          "%s has no snapshot for the entries before %d"
              .formatted(directory, log.getFirstLogIndex()));
    }
    if (snapshot != null && applied < snapshotIndex) { // it is about to replace the rows
      RocksDbFiles.verifyManifest(snapshot.rows());
    }
    this.vote = new VoteFile(directory, last > 0);
    this.openedIndex = last;
    LogEntry newest = log.getEntry(log.getLastLogIndex());
    if (newest != null && newest.getId().getTerm() > vote.storedTerm()) {
      throw new DamagedDataException(
          "%s is from term %d, but its Raft log has an entry of term %d"
              .formatted(VoteFile.of(directory), vote.storedTerm(), newest.getId().getTerm()));
    }
  }

  /** Returns the last index of the log or snapshot at the start. */
  long openedIndex() {
    return openedIndex;
  }

  long storedTerm() {
    return vote.storedTerm();
  }

  ReplicaRowStore rows() {
    return rows;
  }

  VerifiedSnapshotStorage snapshots() {
    return snapshots;
  }

  RaftGroupLogStorage log() {
    return log;
  }

  /**
   * See {@link RaftGroupReplica#verifyFiles}. A checkpoint keeps the tables while they are read.
   */
  synchronized void verify(LongConsumer onRead) throws IOException {
    Path checkpoint = directory.resolve(JRaftHost.CHECK);
    LocalFiles.deleteTree(checkpoint);
    try {
      rows.checkpoint(checkpoint);
      RocksDbFiles.verify(checkpoint, onRead);
    } catch (DamagedDataException e) { // the admin needs the file, not its temporary link
      throw new DamagedDataException(
          String.valueOf(e.getMessage())
              .replace(checkpoint.toString(), directory.resolve(JRaftHost.STATE).toString()),
          e);
    } finally {
      LocalFiles.deleteTree(checkpoint);
    }
    snapshots.verify(onRead);
    VoteFile.read(VoteFile.of(directory));
  }

  @Override
  public LogStorage createLogStorage(String uri, RaftOptions options) {
    return log;
  }

  @Override
  public SnapshotStorage createSnapshotStorage(NodeOptions options) {
    return snapshots;
  }

  @Override
  public RaftMetaStorage createRaftMetaStorage(String uri, RaftOptions options) {
    return vote;
  }
}
