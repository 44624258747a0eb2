package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.metaserver.state.DataGroupStateMachine;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.OwnerQuotaKeys;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.Cluster;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FinishTransaction;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * One file system's rows from a {@code MetadataSnapshot}, merged from all Raft groups into a
 * temporary on-disk store, so that they need not fit in memory. Not thread-safe.
 */
public final class DumpSnapshotRowStore implements AutoCloseable {
  private static final long MEMORY_BYTES = 64L << 20;
  private static final int ROWS_PER_SCAN = 256;

  /** The log index is used only in the keys of garbage records, which are not read here. */
  private static final long ANY_LOG_INDEX = 1;

  private final int id;
  private final SharedRocksDbMemory resources = new SharedRocksDbMemory(MEMORY_BYTES, MEMORY_BYTES);
  private final ReplicaRowStore store;

  /** Prepared transactions, kept outside the store because different groups use the same key. */
  private final List<RowView.Row> prepared = new ArrayList<>();

  private long inodes;
  private long trashedInodes;

  /**
   * @param directory an empty directory
   */
  public DumpSnapshotRowStore(int id, Path directory) throws IOException {
    this.id = id;
    this.store = ReplicaRowStore.open(directory, resources, damage -> {});
  }

  /** Returns the prefixes of the keys that {@link #add} needs. */
  public List<ByteString> prefixes() {
    return Stream.concat(
            RowKeys.tablesOf(id).stream(),
            Stream.of(
                RowKeys.partitions(id),
                RowKeys.prepared(),
                RowKeys.decisions(),
                RowKeys.cluster(),
                RowKeys.fileSystem(id)))
        .map(ByteString::copyFrom)
        .toList();
  }

  public void add(List<BackupRow> rows) {
    List<RowView.Row> kept = new ArrayList<>(rows.size());
    byte[] partitions = RowKeys.partitions(id);
    byte[] parts = RowKeys.prepared();
    byte[] sharedSlices = RowKeys.sharedSlices(id);
    for (BackupRow row : rows) {
      byte[] key = row.getKey().toByteArray();
      if (RowKeys.startsWith(key, sharedSlices)) {
        continue; // an index of the chunks, which nothing reads here
      }
      byte[] value = row.getValue().toByteArray();
      if (RowKeys.startsWith(key, parts)) {
        prepared.add(new RowView.Row(key, value));
        continue;
      }
      if (RowKeys.startsWith(key, partitions)) {
        Partition partition = RowView.parse(value, Partition.parser());
        inodes += partition.getInodes();
        trashedInodes += partition.getTrashedInodes();
      }
      kept.add(new RowView.Row(key, value));
    }
    store.putAll(kept);
  }

  /**
   * Resolves prepared transactions and returns the namespace; call after all rows are added. A
   * cross-group transaction that its home group had committed is applied, as the other groups were
   * about to do. An undecided one is discarded.
   */
  public NamespaceRows resolveTransactions() {
    return resolveTransactions(id);
  }

  /** The same for any file system whose rows were added. */
  NamespaceRows resolveTransactions(int fileSystem) {
    for (RowView.Row row : prepared) {
      PreparedTransaction part = RowView.parse(row.value(), PreparedTransaction.parser());
      if (part.getFileSystem() == fileSystem && store.get(RowKeys.decision(part.getId())) != null) {
        WriteSet changes = new WriteSet(store);
        changes.put(row.key(), row.value());
        FinishTransaction.Builder finish =
            FinishTransaction.newBuilder().setId(part.getId()).setCommit(true);
        new DataGroupStateMachine()
            .apply(LogEntry.newBuilder().setFinish(finish).build(), ANY_LOG_INDEX, changes);
        store.write(changes);
      }
    }
    prepared.removeIf(row -> row.parse(PreparedTransaction.parser()).getFileSystem() == fileSystem);
    return new NamespaceRows(store, fileSystem);
  }

  /** Returns the file system's record, or null if it had been deleted. */
  public @Nullable FileSystem fileSystem() {
    return store.get(RowKeys.fileSystem(id), FileSystem.parser());
  }

  /** Returns the limits of users and groups. */
  public List<QuotaUse> ownerQuotas() {
    List<QuotaUse> quotas = new ArrayList<>();
    store.forEachRow(OwnerQuotaKeys.limits(id), row -> quotas.add(row.parse(QuotaUse.parser())));
    return quotas;
  }

  InlineBlockRows inlineBlocks() {
    return new InlineBlockRows(store, id);
  }

  /** Returns the next session id; no session of the cluster had this id or a higher one. */
  public int nextSession() {
    Cluster cluster = store.get(RowKeys.cluster(), Cluster.parser());
    return cluster == null ? 0 : cluster.getNextSession();
  }

  /** Returns {@code Cluster.session_id_offset}. */
  int sessionIdOffset() {
    Cluster cluster = store.get(RowKeys.cluster(), Cluster.parser());
    return cluster == null ? 0 : cluster.getSessionIdOffset();
  }

  void forEach(byte[] prefix, UncachedInodeReader.ResultVisitor<RowView.Row> visitor)
      throws IOException {
    List<RowView.Row> page = store.scan(prefix, null, ROWS_PER_SCAN);
    while (!page.isEmpty()) {
      for (RowView.Row row : page) {
        visitor.visit(row);
      }
      page = store.scan(prefix, page.get(page.size() - 1).key(), ROWS_PER_SCAN);
    }
  }

  /** Returns the number of inodes, excluding those in the trash. */
  public long inodes() {
    return inodes - trashedInodes;
  }

  public long trashedInodes() {
    return trashedInodes;
  }

  @Override
  public void close() {
    store.close();
    resources.close();
  }

  public static IOException scratchFailure(Path scratch, RowStoreFailedException cause) {
    return new IOException(
        ("cannot store temporary metadata in %s: free up space there, or set"
                + " CURVEFS_JAVA_FLAGS=-Djava.io.tmpdir=DIR")
            .formatted(scratch.getParent()),
        cause);
  }
}
