package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class DirectoryOffsetIndexTest {
  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static List<DirectoryEntry> entries(String... names) {
    return Stream.of(names)
        .map(text -> DirectoryEntry.newBuilder().setName(name(text)).build())
        .toList();
  }

  private static ListedPage page(String... names) {
    return ListedPage.of(InodeId.ROOT, 5, name("0"), entries(names));
  }

  @Test
  void offsets_and_records_keep_their_format() {
    assertThat(page("a").hashOffset(0)).isEqualTo(0x6bd8f71361807b23L);
    assertThat(HexFormat.of().formatHex(page("a").encode(7)))
        .isEqualTo(
            "070000000000000001000000000000000500000000000000"
                + "01000000300100000061"
                + "8cec01864cdc63af");
  }

  @Test
  void the_newest_page_of_the_directory_is_found_also_by_a_successor() {
    MountState state = MountState.inMemory();
    DirectoryOffsetIndex first = new DirectoryOffsetIndex(state, 10_000);
    first.add(page("a", "b"));
    first.add(page("b"));
    first.add(page("a", "b"));
    MountState left = state.afterCrash();
    assertThat(left.inherited(RecordKind.RECENT_PAGE)).hasSize(2);

    long offset = page("b").hashOffset(0);
    for (DirectoryOffsetIndex index : List.of(first, new DirectoryOffsetIndex(left, 10_000))) {
      assertThat(index.find(InodeId.ROOT, offset)).isEqualTo(page("a", "b"));
      assertThat(index.find(new InodeId(2), offset)).isNull();
    }
  }

  @Test
  void a_truncated_offset_is_restored_unless_two_entries_share_it() {
    DirectoryOffsetIndex index = new DirectoryOffsetIndex(MountState.inMemory(), 10_000);
    long[] hashes = {-1, 4, 4 + (1L << 40)};
    ListedPage page = new ListedPage(InodeId.ROOT, 0, name("a"), name("b"), hashes);
    index.add(page);
    index.add(new ListedPage(InodeId.ROOT, 1, name("a"), name("b"), hashes));

    assertThat(index.widen(InodeId.ROOT, page.hashOffset(0) & 0xffffffffL))
        .hasValue(page.hashOffset(0));
    assertThat(index.widen(InodeId.ROOT, page.hashOffset(1) & 0xffffffffL)).isEmpty();
  }

  @Test
  void of_three_million_entries_the_last_million_are_kept() {
    MountState state = MountState.inMemory();
    DirectoryOffsetIndex index = new DirectoryOffsetIndex(state, DirectoryOffsetIndex.BYTES_MAX);
    for (long first = 0; first < 3_000_000; first += 2_000) {
      index.add(new ListedPage(InodeId.ROOT, first, name("a"), name("b"), new long[2_000]));
    }
    assertThat(index.find(InodeId.ROOT, 1_900_000)).isNull();
    assertThat(index.find(InodeId.ROOT, 2_000_000)).isNotNull();
    assertThat(state.afterCrash().inherited(RecordKind.RECENT_PAGE)).hasSizeBetween(500, 525);
  }
}
