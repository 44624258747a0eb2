package io.curvefs.metaserver.integrity;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.Inode;
import io.curvefs.proto.JournalMark;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class RowDigestTest {
  private static final byte[] KEY = RowKeys.inode(1, 2);
  private static final JournalMark FIRST =
      JournalMark.newBuilder().setWriter(1).setSequence(2).build();
  private static final JournalMark SECOND =
      JournalMark.newBuilder().setWriter(2).setSequence(1).build();
  private static final Inode FILE =
      Inode.newBuilder()
          .setId(2)
          .setUid(5)
          .setGid(6)
          .setPoolSet("fast")
          .addJournalMarks(FIRST)
          .addJournalMarks(SECOND)
          .build();

  private static long digest(Row... rows) {
    RowDigest digest = new RowDigest();
    Stream.of(rows).forEach(digest::add);
    return digest.value();
  }

  private static long digest(Inode.Builder file) {
    return digest(new Row(KEY, file.build().toByteArray()));
  }

  @Test
  void the_algorithm_is_frozen_because_releases_compare_their_digests() {
    assertThat(
            digest(
                new Row(KEY, FILE.toByteArray()), new Row(new byte[] {-1}, new byte[] {0, 1, 2})))
        .isEqualTo(7539330763181051584L);
  }

  @Test
  void a_field_that_an_earlier_release_writes_last_changes_nothing() {
    ByteString reordered =
        FILE.toBuilder()
            .clearUid()
            .build()
            .toByteString()
            .concat(Inode.newBuilder().setUid(5).build().toByteString());

    assertThat(reordered).isNotEqualTo(FILE.toByteString());
    assertThat(digest(new Row(KEY, reordered.toByteArray()))).isEqualTo(digest(FILE.toBuilder()));
  }

  @Test
  void stored_replies_change_nothing() {
    assertThat(digest(new Row(KEY, FILE.toByteArray()), new Row(RowKeys.slot(1, 1), new byte[3])))
        .isEqualTo(digest(FILE.toBuilder()));
  }

  @Test
  void swapped_values_a_reordered_list_and_another_key_change_the_digest() {
    assertThat(
            List.of(
                digest(FILE.toBuilder()),
                digest(FILE.toBuilder().setUid(6).setGid(5)),
                digest(FILE.toBuilder().setJournalMarks(0, SECOND).setJournalMarks(1, FIRST)),
                digest(new Row(RowKeys.inode(1, 3), FILE.toByteArray())),
                digest(
                    new Row(KEY, FILE.toByteArray()), new Row(RowKeys.inode(1, 3), new byte[0]))))
        .doesNotHaveDuplicates();
  }

  @Test
  void every_flipped_bit_changes_the_digest() {
    Set<Long> digests = new HashSet<>();
    for (int bit = 0; bit < 8 * FILE.getSerializedSize(); bit++) {
      byte[] value = FILE.toByteArray();
      value[bit / 8] ^= (byte) (1 << (bit % 8));
      digests.add(digest(new Row(KEY, value)));
    }

    assertThat(digests)
        .hasSize(8 * FILE.getSerializedSize())
        .doesNotContain(digest(FILE.toBuilder()));
  }
}
