package io.curvefs.metaserver.gc;

import com.google.protobuf.ByteString;
import io.curvefs.error.StatusException;
import io.curvefs.id.GroupId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FreeChunks;
import io.curvefs.proto.LogEntry;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Quarantines the volume blocks of deleted files, with a bounded number of chunks and extents per
 * entry. Crash-safe: the remaining work is recorded in the rows. Single-threaded.
 */
final class DeletedFileReclaimer {
  private static final int CHUNKS_PER_STEP = 1000;

  /** A step ends with the chunk that reaches this many extents. */
  private static final int EXTENTS_PER_STEP = 4000;

  private record CursorKey(GroupId group, int fileSystem) {}

  /** The row after which the next step resumes, so that it does not step over tombstones. */
  private final Map<CursorKey, byte @Nullable []> resumeAfter = new HashMap<>();

  /**
   * Frees a batch of chunks of one file system in one group.
   *
   * @return whether more work may remain
   */
  boolean free(DataGroup group, LeaderState leadership, int fileSystem) throws StatusException {
    FreeChunks.Builder free = FreeChunks.newBuilder();
    int extents = 0;
    boolean more = false;
    CursorKey cursorKey = new CursorKey(group.id(), fileSystem);
    byte[] after = resumeAfter.remove(cursorKey);
    List<Row> garbage = group.rows().scan(RowKeys.garbage(fileSystem), after, CHUNKS_PER_STEP);
    for (Row file : garbage) {
      int room = CHUNKS_PER_STEP - free.getChunkKeysCount();
      byte[] prefix = RowKeys.chunks(fileSystem, RowKeys.inodeOf(file.key()));
      List<Row> chunks = group.rows().scan(prefix, null, Math.max(1, room));
      int taken = 0;
      while (taken < chunks.size() && room > 0 && extents < EXTENTS_PER_STEP) {
        Row chunk = chunks.get(taken++);
        extents += RowView.parse(chunk.value(), Chunk.parser()).getBlocksCount();
        free.addChunkKeys(ByteString.copyFrom(chunk.key()));
      }
      if (taken < chunks.size() || (taken > 0 && taken == room)) {
        more = true;
        break;
      }
      free.addGarbageKeys(ByteString.copyFrom(file.key()));
      after = file.key();
    }
    if (free.getChunkKeysCount() + free.getGarbageKeysCount() > 0) {
      BlockingProposer.propose(group, leadership, LogEntry.newBuilder().setFreeChunks(free));
    }
    more |= garbage.size() == CHUNKS_PER_STEP;
    if (more) {
      resumeAfter.put(cursorKey, after);
    }
    return more;
  }
}
