package io.curvefs.metaserver.gc;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FreeChunks;
import io.curvefs.proto.LogEntry;
import io.curvefs.runtime.time.Scheduler;
import java.util.List;

/**
 * Quarantines the volume blocks of deleted files, with a bounded number of chunks and extents per
 * entry. Crash-safe: the remaining work is recorded in the rows.
 */
final class DeletedFileBlockReclaimer {
  private static final int CHUNKS_PER_STEP = 1000;

  /** A step ends with the chunk that reaches this many extents. */
  private static final int EXTENTS_PER_STEP = 4000;

  private final QueueScanner queues;

  DeletedFileBlockReclaimer(Scheduler scheduler) {
    queues = new QueueScanner(scheduler);
  }

  /**
   * Frees a batch of chunks of one file system in one group.
   *
   * @return whether more work may remain
   */
  boolean free(MetadataRaftGroup group, LeaderState leadership, int fileSystem)
      throws ErrorCodeException {
    FreeChunks.Builder free = FreeChunks.newBuilder();
    int extents = 0;
    boolean more = false;
    QueueScanner.QueuePage page =
        queues.next(group.id(), group.rows(), RowKeys.garbage(fileSystem), CHUNKS_PER_STEP);
    List<Row> garbage = page.rows();
    for (Row file : garbage) {
      int room = CHUNKS_PER_STEP - free.getChunkKeysCount();
      byte[] prefix = RowKeys.chunks(fileSystem, RowKeys.inodeOf(file.key()));
      List<Row> chunks = group.rows().scan(prefix, null, Math.max(1, room));
      int taken = 0;
      while (taken < chunks.size() && room > 0 && extents < EXTENTS_PER_STEP) {
        Row chunk = chunks.get(taken++);
        extents += chunk.parse(Chunk.parser()).getBlocksCount();
        free.addChunkKeys(ByteString.copyFrom(chunk.key()));
      }
      if (taken < chunks.size() || (taken > 0 && taken == room)) {
        more = true;
        break;
      }
      free.addGarbageKeys(ByteString.copyFrom(file.key()));
    }
    List<ByteString> chunks = free.getChunkKeysList();
    List<ByteString> files = free.getGarbageKeysList();
    BlockingProposer.proposeYielding(
        group,
        leadership,
        chunks.size() + files.size(),
        (from, to) ->
            LogEntry.newBuilder()
                .setFreeChunks(
                    FreeChunks.newBuilder()
                        .addAllChunkKeys(BlockingProposer.within(chunks, from, to))
                        .addAllGarbageKeys(
                            BlockingProposer.within(
                                files, from - chunks.size(), to - chunks.size()))));
    more |= garbage.size() == CHUNKS_PER_STEP;
    if (more) {
      page.resumeAt(files.size());
    }
    return more;
  }
}
