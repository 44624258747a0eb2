package io.curvefs.metaserver.gc;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.RemoveGarbageRows;
import java.util.List;

/**
 * Splits the removal of collected rows into log entries, of which a crash may leave any prefix.
 *
 * <p>A garbage row is removed after its chunks, so the next round finds those that remain. A chunk
 * is removed together with its rows of shared slices, because only the chunk leads to them.
 *
 * @param all lists each chunk's key before the keys of its shared slices
 */
record GarbageEntryParts(RemoveGarbageRows all) implements BlockingProposer.EntryPart {
  int count() {
    return all.getChunkKeysCount() + all.getKeysCount();
  }

  @Override
  public LogEntry.Builder of(int from, int to) {
    List<ByteString> chunks = all.getChunkKeysList();
    return LogEntry.newBuilder()
        .setRemoveGarbageRows(
            RemoveGarbageRows.newBuilder()
                .addAllChunkKeys(BlockingProposer.within(chunks, nextChunk(from), nextChunk(to)))
                .addAllKeys(
                    BlockingProposer.within(
                        all.getKeysList(), from - chunks.size(), to - chunks.size())));
  }

  /** Returns the first position from the given one that does not separate a chunk's rows. */
  private int nextChunk(int position) {
    int next = position;
    while (next < all.getChunkKeysCount()
        && RowKeys.isSharedSlice(all.getChunkKeys(next).toByteArray())) {
      next++;
    }
    return next;
  }
}
