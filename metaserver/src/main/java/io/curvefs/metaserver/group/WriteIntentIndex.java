package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.WriteIntentRows;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.Inode;
import io.curvefs.proto.IntentBasis;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Outcome;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Tells the sender of a write intent whether it is the sole writer of its blocks, for one leader
 * term. Invariant: of two writers whose stored intents overlap, at most one has been told so.
 * Thread-safe.
 */
public final class WriteIntentIndex {
  private final RowView rows;

  /** The blocks with an intent, by file system and writer. A file system is read at first use. */
  @GuardedBy("this")
  private final Map<Integer, Map<Long, BlockRangeMap<Boolean>>> fileSystems = new HashMap<>();

  public WriteIntentIndex(RowView rows) {
    this.rows = rows;
  }

  /** Records a request that has been applied, and returns {@code MutateReply.shared_blocks}. */
  public boolean onApplied(MutateRequest request, Outcome outcome) {
    int fileSystem = request.getTarget().getFileSystem();
    if (request.hasPutWriteIntent()) {
      List<BlockRange> ranges =
          BlockRangeProtoConverter.of(request.getPutWriteIntent().getRangesList());
      long writer = request.getPutWriteIntent().getWriter();
      add(fileSystem, writer, ranges);
      return overlapsOthers(fileSystem, writer, ranges)
          || (request.hasIntentBasis() && isOutdated(fileSystem, request.getIntentBasis()));
    }
    if (request.getReserve().hasIntent()) {
      add(
          fileSystem,
          request.getReserve().getIntent().getWriter(),
          BlockRangeProtoConverter.of(outcome.getReservedList()));
    } else if (request.hasEndWriteIntents()) {
      reload(fileSystem, request.getEndWriteIntents().getWriter());
    }
    return false;
  }

  @GuardedBy("this")
  private Map<Long, BlockRangeMap<Boolean>> writers(int fileSystem) {
    return fileSystems.computeIfAbsent(fileSystem, id -> WriteIntentRows.blocksByWriter(rows, id));
  }

  private synchronized void add(int fileSystem, long writer, List<BlockRange> ranges) {
    BlockRangeMap<Boolean> blocks =
        writers(fileSystem).computeIfAbsent(writer, absent -> new BlockRangeMap<>());
    ranges.forEach(range -> blocks.put(range, true));
  }

  private synchronized void reload(int fileSystem, long writer) {
    BlockRangeMap<Boolean> left = WriteIntentRows.blocksOf(rows, fileSystem, writer);
    writers(fileSystem).compute(writer, (same, before) -> left.ranges().isEmpty() ? null : left);
  }

  private synchronized boolean overlapsOthers(
      int fileSystem, long writer, List<BlockRange> ranges) {
    return writers(fileSystem).entrySet().stream()
        .filter(other -> other.getKey() != writer)
        .anyMatch(
            other -> ranges.stream().anyMatch(range -> other.getValue().countWithin(range) > 0));
  }

  /** A writer with an outdated length would overwrite what an earlier one has appended. */
  private boolean isOutdated(int fileSystem, IntentBasis basis) {
    Inode file =
        basis.getInode() > 0
            ? new NamespaceRows(rows, fileSystem).inode(new InodeId(basis.getInode()))
            : null;
    return file == null || file.getDataVersion() != basis.getDataVersion();
  }
}
