package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import com.alipay.sofa.jraft.storage.snapshot.local.LocalSnapshotStorage;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;

/** Writes the initial snapshot of a group whose rows do not come from its log. */
public final class InitialSnapshotWriter {
  /**
   * The term in which all replicas of a derived group start, so that any can win the first vote.
   */
  static final long DERIVED_TERM = 1;

  private InitialSnapshotWriter() {}

  /**
   * Writes a snapshot into the directory of a group that has never run. All members must do this
   * with the same rows. Idempotent until the group has run.
   *
   * @param rows the rows, including the applied index, after which the log continues
   * @param term the term of the last included entry
   * @param members the members' Raft addresses
   */
  public static void write(Path directory, ReplicaRowStore rows, long term, List<HostPort> members)
      throws IOException {
    writeSnapshot(directory, rows, term, members);
    // Never reuse a term: terms of leaders elected after the rows were copied may still be known
    // elsewhere. If an earlier restore ran with a clock that was ahead, the time alone is too low.
    long now = Instant.now().getEpochSecond();
    VoteFile.write(VoteFile.of(directory), term < now ? now : term + now, PeerId.emptyPeer());
  }

  /** Like {@link #write}, for a group with a new number, which has had no terms. */
  static void writeDerived(Path directory, ReplicaRowStore rows, List<HostPort> members)
      throws IOException {
    writeSnapshot(directory, rows, DERIVED_TERM, members);
    VoteFile.write(VoteFile.of(directory), DERIVED_TERM, PeerId.emptyPeer());
    LocalFiles.force(directory);
  }

  private static void writeSnapshot(
      Path directory, ReplicaRowStore rows, long term, List<HostPort> members) throws IOException {
    Path snapshots = directory.resolve(JRaftHost.SNAPSHOT);
    Path vote = directory.resolve(JRaftHost.VOTE);
    Files.createDirectories(snapshots);
    Files.createDirectories(vote);
    SnapshotMeta.Builder meta =
        SnapshotMeta.newBuilder()
            .setLastIncludedIndex(GroupStateMachine.storedIndex(rows))
            .setLastIncludedTerm(term);
    members.forEach(member -> meta.addPeers(JRaftHost.peer(member).toString()));
    RaftOptions options = new RaftOptions();
    options.setSync(true);
    LocalSnapshotStorage storage =
        new LocalSnapshotStorage(snapshots.toString(), snapshots.toString(), options);
    if (!storage.init(null)) {
      throw new IOException("cannot write into " + snapshots + ": see the log");
    }
    SnapshotWriter writer = storage.create();
    if (writer == null) {
      throw new IOException("cannot write a snapshot into " + snapshots + ": see the log");
    }
    try (writer) {
      GroupStateMachine.save(rows, writer);
      if (!writer.saveMeta(meta.build())) {
        throw new IOException("cannot write a snapshot into " + snapshots + ": see the log");
      }
    }
  }
}
