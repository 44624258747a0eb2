package io.curvefs.metaserver.simulation;

import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.local.LocalSnapshotStorage;
import io.curvefs.metaserver.raft.InitialSnapshotWriter;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** What {@link InitialSnapshotWriter} writes into the directory of a restored or derived group. */
record RestoredGroup(Checkpoint rows, long term, List<HostPort> members) {
  private static final int MEMORY_BYTES = 8 << 20;

  /** Returns empty unless the group was restored from a backup. */
  static Optional<RestoredGroup> read(Path directory) throws IOException {
    String snapshots = directory.resolve("snapshot").toString();
    if (!Files.exists(Path.of(snapshots))) {
      return Optional.empty();
    }
    LocalSnapshotStorage storage =
        new LocalSnapshotStorage(snapshots, snapshots, new RaftOptions());
    if (!storage.init(null)) {
      throw new IOException("cannot read " + snapshots);
    }
    try (SnapshotReader reader = storage.open();
        SharedRocksDbMemory memory = new SharedRocksDbMemory(MEMORY_BYTES, MEMORY_BYTES);
        ReplicaRowStore store =
            ReplicaRowStore.open(directory.resolve("state"), memory, damage -> {})) {
      store.restore(Path.of(reader.getPath(), "state"));
      WriteSet rows = new WriteSet(ImmutableRows.EMPTY);
      store.forEachRow(new byte[0], row -> rows.put(row.key(), row.value()));
      SnapshotMeta meta = reader.load();
      return Optional.of(
          new RestoredGroup(
              new Checkpoint(meta.getLastIncludedIndex(), ImmutableRows.EMPTY.with(rows)),
              meta.getLastIncludedTerm(),
              meta.getPeersList().stream().map(HostPort::parse).toList()));
    }
  }
}
