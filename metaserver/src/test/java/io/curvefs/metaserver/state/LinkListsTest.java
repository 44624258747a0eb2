package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.HardLink;
import io.curvefs.proto.Inode;
import org.junit.jupiter.api.Test;

class LinkListsTest {
  private final Inode.Builder file = Inode.newBuilder().setNlink(1);

  private static HardLink in(long directory) {
    return LinkLists.link(directory, ByteString.copyFromUtf8("123456789"));
  }

  private void apply(int delta, ChangeLinks.Builder change) {
    LinkLists.apply(file.setNlink(file.getNlink() + delta), change.setDelta(delta).build());
  }

  @Test
  void the_hash_of_a_name_is_its_crc32c() {
    assertThat(in(5).getNameHash()).isEqualTo(0xe3069283);
  }

  @Test
  void a_single_link_and_the_entries_of_earlier_releases_add_nothing_to_the_row() {
    apply(0, ChangeLinks.newBuilder().setRemoved(in(5)).setAdded(in(6)));
    assertThat(LinkLists.learn(file, in(6))).isFalse();
    apply(1, ChangeLinks.newBuilder());
    apply(-1, ChangeLinks.newBuilder());
    assertThat(file.hasExtras()).isFalse();
  }

  @Test
  void the_list_is_bounded_and_is_dropped_when_an_unnamed_link_is_removed() {
    for (int directory = 2; directory < 100; directory++) {
      apply(1, ChangeLinks.newBuilder().setAdded(in(directory)));
    }
    assertThat(file.getExtras().getLinks().getLinksCount()).isEqualTo(32);
    apply(-1, ChangeLinks.newBuilder());
    assertThat(LinkLists.directories(file)).isEmpty();
  }
}
