package io.curvefs.metaserver.gc;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.SplitKeys;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.RemoveGarbageRows;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Deletes the index entries that a split has left in a group for the inodes of its sibling. No such
 * row is ever added, so one pass is enough. Single-threaded.
 */
final class ForeignRowSweeper {
  private static final int ROWS_PER_STEP = 1000;

  /** The last key that each unfinished pass has swept. */
  private final Map<RaftGroupId, byte[]> positions = new HashMap<>();

  /**
   * Sweeps a batch of rows.
   *
   * @return whether more work may remain
   */
  boolean step(MetadataRaftGroup group, LeaderState leadership) throws ErrorCodeException {
    RowView rows = group.rows();
    if (rows.get(SplitKeys.foreignRowsMarker()) == null) {
      positions.remove(group.id());
      return false;
    }
    List<RowView.Row> page = nextPage(rows, positions.getOrDefault(group.id(), new byte[0]));
    List<ByteString> keys = new ArrayList<>();
    for (RowView.Row row : page) {
      if (SplitKeys.isForeign(rows, row.key())) {
        keys.add(ByteString.copyFrom(row.key()));
      }
    }
    if (page.isEmpty()) {
      keys.add(ByteString.copyFrom(SplitKeys.foreignRowsMarker()));
    }
    BlockingProposer.proposeYielding(
        group,
        leadership,
        keys.size(),
        (from, to) ->
            LogEntry.newBuilder()
                .setRemoveGarbageRows(
                    RemoveGarbageRows.newBuilder().addAllKeys(keys.subList(from, to))));
    if (!page.isEmpty()) {
      positions.put(group.id(), page.get(page.size() - 1).key());
    }
    return true;
  }

  private static List<RowView.Row> nextPage(RowView rows, byte[] position) {
    for (byte[] table : SplitKeys.longIndexes()) {
      boolean isAhead = Arrays.compareUnsigned(table, position) > 0;
      if (isAhead || table[0] == position[0]) {
        List<RowView.Row> page = rows.scan(table, isAhead ? null : position, ROWS_PER_STEP);
        if (!page.isEmpty()) {
          return page;
        }
      }
    }
    return List.of();
  }
}
