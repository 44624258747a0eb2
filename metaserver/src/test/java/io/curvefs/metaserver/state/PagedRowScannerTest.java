package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FindNames;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PendingTruncation;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.proto.Slice;
import io.curvefs.proto.Trashed;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** Pages of chunks, garbage and names. */
class PagedRowScannerTest {
  private static final int OURS = 1;
  private static final int OTHER = 2;

  private final MemoryRows rows = new MemoryRows();

  private void put(Consumer<WriteSet> change) {
    WriteSet set = new WriteSet(rows);
    set.put(RowKeys.partition(OURS, 0), Partition.newBuilder().setNextInode(1));
    change.accept(set);
    rows.write(set);
  }

  private static Chunk.Builder chunk(int extents) {
    Chunk.Builder chunk = Chunk.newBuilder();
    for (int i = 1; i <= extents; i++) {
      chunk.addExtents(Extent.newBuilder().setSlice(i).setLength(1).setSliceLength(1));
    }
    return chunk;
  }

  private List<ReadReply> pages(ScanChunks.Builder scan) throws ErrorCodeException {
    List<ReadReply> pages = new ArrayList<>();
    do {
      pages.add(PagedRowScanner.of(rows, OURS).chunks(scan.build()));
      scan.setAfter(pages.get(pages.size() - 1).getScanAfter());
    } while (!scan.getAfter().isEmpty());
    return pages;
  }

  @Test
  void pages_end_at_so_many_rows_or_extents_and_together_have_each_chunk_once()
      throws ErrorCodeException {
    put(
        set -> {
          for (int index = 0; index < PagedRowScanner.CHUNKS_MAX + 3; index++) {
            set.put(
                RowKeys.chunk(OURS, 5, index),
                chunk(index == PagedRowScanner.CHUNKS_MAX + 1 ? PagedRowScanner.EXTENTS_MAX : 1));
          }
          set.put(RowKeys.chunk(OTHER, 5, 0), chunk(1));
        });

    List<ReadReply> pages = pages(ScanChunks.newBuilder());
    assertThat(pages)
        .extracting(ReadReply::getScannedCount)
        .containsExactly(PagedRowScanner.CHUNKS_MAX, 2, 1);
    assertThat(
            pages.stream()
                .flatMap(page -> page.getScannedList().stream())
                .map(ScannedChunk::getIndex))
        .doesNotHaveDuplicates();
    assertThat(pages(ScanChunks.newBuilder().setSlice(2)))
        .extracting(ReadReply::getScannedCount)
        .containsExactly(0, 1, 0);
  }

  @Test
  void each_chunk_says_what_holds_it_and_garbage_is_told_apart() throws ErrorCodeException {
    Slice announced = Slice.newBuilder().setId(9).setLength(1).setBlocks(1).build();
    put(
        set -> {
          set.put(RowKeys.inode(OURS, 1), Inode.newBuilder().setNlink(1));
          set.put(
              RowKeys.inode(OURS, 2),
              Inode.newBuilder().setTrashed(Trashed.newBuilder().setParent(1)));
          set.put(RowKeys.inode(OURS, 3), Inode.newBuilder().setId(3));
          set.put(
              RowKeys.inode(OURS, 4),
              Inode.newBuilder()
                  .setNlink(1)
                  .addPendingTruncations(PendingTruncation.newBuilder().setEnd(1).setNumber(7)));
          for (int inode = 1; inode <= 5; inode++) {
            set.put(RowKeys.chunk(OURS, inode, 0), chunk(1));
          }
          set.put(RowKeys.garbage(OURS, 1, 8), Garbage.newBuilder().addSlices(announced));
        });

    assertThat(pages(ScanChunks.newBuilder()).get(0).getScannedList())
        .extracting(chunk -> chunk.getHolder().name())
        .containsExactly("NAMED", "TRASHED", "ORPHAN", "DELETED", "DELETED");
    assertThat(pages(ScanChunks.newBuilder().setGarbage(true)).get(0).getSlicesList())
        .containsExactly(announced);
  }

  @Test
  void names_are_found_behind_a_page_that_has_none() throws ErrorCodeException {
    put(
        set -> {
          for (int child = 0; child <= PagedRowScanner.NAMES_MAX; child++) {
            byte[] name = "%06d".formatted(child).getBytes(StandardCharsets.UTF_8);
            set.put(
                RowKeys.dentry(OURS, 1 + child / 100, name), Dentry.newBuilder().setChild(child));
          }
        });
    FindNames.Builder find = FindNames.newBuilder().addInodes(PagedRowScanner.NAMES_MAX);

    ReadReply first = PagedRowScanner.of(rows, OURS).names(find.build());
    ReadReply second =
        PagedRowScanner.of(rows, OURS).names(find.setAfter(first.getScanAfter()).build());

    assertThat(first.getFoundNamesList()).isEmpty();
    assertThat(second.getFoundNames(0).getParent()).isEqualTo(1 + PagedRowScanner.NAMES_MAX / 100);
    assertThat(second.getScanAfter()).isEmpty();
  }

  @Test
  void a_group_without_the_file_system_does_not_say_that_it_has_no_files() {
    put(set -> {});
    assertThatThrownBy(() -> PagedRowScanner.of(rows, OTHER))
        .hasMessageContaining("no data of this file system");
  }
}
