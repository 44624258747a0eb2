package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.metaserver.state.WriteIntentRows;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.Inode;
import io.curvefs.proto.IntentBasis;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.WriteIntent;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * Tells the sender of a write intent what it may change in place, for one leader term. Thread-safe.
 *
 * <p>Invariant: of two writers whose stored intents overlap, at most one has been told that it is
 * the sole writer. While its session lasts, the other has been told which blocks that concerns.
 */
public final class WriteIntentIndex {
  /** A reply that would need more ranges names all blocks of the intent. */
  private static final int REPLY_RANGES_MAX = 1024;

  private final RowView rows;

  /** The writers with an intent, by file system. A file system is read at first use. */
  @GuardedBy("this")
  private final Map<Integer, Map<Long, Writer>> fileSystems = new HashMap<>();

  /**
   * @param wholeBlockSerials the intents that are known to allow no change of a part of a block
   */
  private record Writer(BlockRangeMap<Boolean> blocks, Set<Long> wholeBlockSerials) {
    Writer(BlockRangeMap<Boolean> blocks) {
      this(blocks, new HashSet<>());
    }
  }

  public WriteIntentIndex(RowView rows) {
    this.rows = rows;
  }

  /** Records a request that has been applied, and returns the reply's fields on shared blocks. */
  public MutateReply onApplied(MutateRequest request, Outcome outcome) {
    int fileSystem = request.getTarget().getFileSystem();
    if (request.hasPutWriteIntent()) {
      boolean isOutdated =
          request.hasIntentBasis() && isOutdated(fileSystem, request.getIntentBasis());
      return onPut(
          fileSystem,
          request.getPutWriteIntent(),
          request.getIntentBasis().getWholeBlocks(),
          isOutdated);
    }
    if (request.getReserve().hasIntent()) {
      add(
          fileSystem,
          request.getReserve().getIntent().getWriter(),
          BlockRangeProtoConverter.of(outcome.getReservedList()));
    } else if (request.hasEndWriteIntents()) {
      reload(fileSystem, request.getEndWriteIntents().getWriter());
    }
    return MutateReply.getDefaultInstance();
  }

  @GuardedBy("this")
  private Map<Long, Writer> writers(int fileSystem) {
    return fileSystems.computeIfAbsent(
        fileSystem,
        id -> {
          Map<Long, Writer> writers = new TreeMap<>();
          WriteIntentRows.blocksByWriter(rows, id)
              .forEach((writer, blocks) -> writers.put(writer, new Writer(blocks)));
          return writers;
        });
  }

  @CanIgnoreReturnValue
  private synchronized Writer add(int fileSystem, long id, List<BlockRange> ranges) {
    Writer writer =
        writers(fileSystem).computeIfAbsent(id, absent -> new Writer(new BlockRangeMap<>()));
    ranges.forEach(range -> writer.blocks.put(range, true));
    return writer;
  }

  private synchronized void reload(int fileSystem, long id) {
    Writer before = writers(fileSystem).remove(id);
    for (WriteIntent intent : WriteIntentRows.intentsOf(rows, fileSystem, id)) {
      Writer left = add(fileSystem, id, BlockRangeProtoConverter.of(intent.getRangesList()));
      if (before != null && before.wholeBlockSerials.contains(intent.getSerial())) {
        left.wholeBlockSerials.add(intent.getSerial());
      }
    }
  }

  private synchronized MutateReply onPut(
      int fileSystem, WriteIntent intent, boolean isOfWholeBlocks, boolean isOutdated) {
    List<BlockRange> ranges = BlockRangeProtoConverter.of(intent.getRangesList());
    Writer sender = add(fileSystem, intent.getWriter(), ranges);
    boolean isShared = isOutdated;
    BlockRangeMap<Boolean> ofLiveWriters = new BlockRangeMap<>();
    BlockRangeMap<Boolean> ofSoleWriters = new BlockRangeMap<>();
    for (Map.Entry<Long, Writer> other : writers(fileSystem).entrySet()) {
      if (other.getKey() == intent.getWriter() || !overlap(other.getValue().blocks, ranges)) {
        continue;
      }
      isShared = true;
      for (WriteIntent theirs : WriteIntentRows.intentsOf(rows, fileSystem, other.getKey())) {
        if (!theirs.getUnanswered() && ReplyCache.isAdmitted(rows, theirs.getSession())) {
          WriteIntentRows.addBlocks(theirs, ofLiveWriters);
          if (!other.getValue().wholeBlockSerials.contains(theirs.getSerial())) {
            WriteIntentRows.addBlocks(theirs, ofSoleWriters);
          }
        }
      }
    }
    boolean isRefused = isOutdated || overlap(ofLiveWriters, ranges);
    if (isRefused || isOfWholeBlocks) {
      sender.wholeBlockSerials.add(intent.getSerial());
    } else {
      sender.wholeBlockSerials.remove(intent.getSerial());
    }
    List<BlockRange> taken =
        ranges.stream()
            .flatMap(range -> ofSoleWriters.within(range).stream())
            .map(BlockRangeMap.Part::range)
            .toList();
    return MutateReply.newBuilder()
        .setSharedBlocks(isShared)
        .setSharedOnlyWithEndedSessions(isShared && !isRefused)
        .addAllBlocksOfSoleWriters(
            (taken.size() > REPLY_RANGES_MAX ? ranges : taken)
                .stream().map(BlockRangeProtoConverter::message).toList())
        .build();
  }

  private static boolean overlap(BlockRangeMap<Boolean> blocks, List<BlockRange> ranges) {
    return ranges.stream().anyMatch(range -> blocks.countWithin(range) > 0);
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
