package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.GetSharedSlices;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Slice;
import java.util.List;
import org.junit.jupiter.api.Test;

class SharedSliceCostTest {
  private static final int FILE_SYSTEM = 1;
  private static final int CLONES = 200;
  private static final Slice SLICE = Slice.newBuilder().setId(7).setLength(9).setBlocks(1).build();

  private int rowsRead;

  /** Looks for references to a slice whose clones before a given one have been removed. */
  private List<Slice> referenced(int firstLive) {
    WriteSet rows = new WriteSet(new MemoryRows());
    for (int inode = 1; inode <= CLONES; inode++) {
      rows.put(RowKeys.sharedSlice(FILE_SYSTEM, SLICE.getId(), inode), SLICE.toByteArray());
      if (inode >= firstLive) {
        rows.put(RowKeys.inode(FILE_SYSTEM, inode), Inode.newBuilder().setId(inode));
      }
    }
    RowView counted =
        new RowView() {
          @Override
          public byte[] get(byte[] key) {
            rowsRead++;
            return rows.get(key);
          }

          @Override
          public List<Row> scan(byte[] prefix, byte[] after, int limit) {
            List<Row> found = rows.scan(prefix, after, limit);
            rowsRead += found.size();
            return found;
          }

          @Override
          public Row lower(byte[] prefix, byte[] key) {
            rowsRead++;
            return rows.lower(prefix, key);
          }
        };
    GetSharedSlices request =
        GetSharedSlices.newBuilder().setFileSystem(FILE_SYSTEM).addSlices(SLICE).build();
    return SharedSliceIndex.findReferenced(counted, request).getUsedList();
  }

  @Test
  void the_search_ends_at_the_first_live_clone() {
    assertThat(referenced(1)).containsExactly(SLICE);
    assertThat(rowsRead).isLessThan(6);
  }

  @Test
  void a_live_clone_is_found_behind_any_number_of_removed_ones() {
    for (int firstLive = 1; firstLive <= CLONES; firstLive++) {
      assertThat(referenced(firstLive)).containsExactly(SLICE);
    }
    assertThat(referenced(CLONES + 1)).isEmpty();
  }
}
