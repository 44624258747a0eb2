package io.curvefs.client.file;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.testing.InMemorySharedCache;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.PendingManifest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class PendingManifestsTest {
  private static final InodeId INODE = new InodeId(5);
  private static final JournalMark MARK =
      JournalMark.newBuilder().setWriter(Long.MIN_VALUE + 7).setSequence(3).build();
  private static final Extent EXTENT =
      Extent.newBuilder().setLength(10).setSlice(9).setSliceLength(10).build();
  private static final PendingManifest MANIFEST =
      PendingManifest.newBuilder()
          .setInode(INODE.value())
          .setMark(MARK)
          .setDataVersion(4)
          .addChunks(ChunkExtents.newBuilder().setIndex(1).addExtents(EXTENT))
          .build();
  private static final SliceBlockId HEAD = new SliceBlockId(7, (1 << 30) + 3, 36);
  private static final SliceBlockId BODY = new SliceBlockId(0x11d0aec4c461ec03L, 1 << 29, 29);

  private final InMemorySharedCache cache = new InMemorySharedCache();
  private final PendingManifests manifests = new PendingManifests(cache);

  @BeforeEach
  void store() throws IOException {
    manifests.put(MANIFEST);
  }

  @Test
  void the_keys_and_bytes_are_those_that_other_releases_read() {
    assertThat(cache.values).containsOnlyKeys(HEAD, BODY);
    assertThat(HexFormat.of().formatHex(cache.values.get(HEAD)))
        .isEqualTo("0000001d91d0aec4c461ec034b2494344e09e8cd3ec2c2ad49f9d6c7390fbd7b031db8a6");
    assertThat(HexFormat.of().formatHex(cache.values.get(BODY)))
        .isEqualTo("0805120b09070000000000008010031804220a08011206100a1809280a");
  }

  @Test
  void only_the_blocks_of_a_manifest_are_kept_from_the_bucket() throws IOException {
    PendingContent content = manifests.find(INODE, MARK);

    assertThat(content.extents(0)).isEmpty();
    assertThat(content.extents(1)).containsExactly(EXTENT);
    assertThat(content.locate(new SliceBlockId(9, 0, 10)).origin())
        .isEqualTo(new SliceBlockId.InRemoteJournal(INODE.value()));
    assertThat(content.locate(new SliceBlockId(8, 0, 10)).origin()).isNull();
  }

  @Test
  void a_newer_manifest_of_the_mark_replaces_the_older_one() throws IOException {
    manifests.put(MANIFEST.toBuilder().setDataVersion(6).build());

    assertThat(manifests.find(INODE, MARK).dataVersion()).isEqualTo(6);
  }

  @Test
  void an_evicted_head_or_body_is_a_miss() throws IOException {
    for (SliceBlockId evicted : List.of(HEAD, BODY)) {
      store();
      cache.values.remove(evicted);
      assertThat(manifests.find(INODE, MARK)).isNull();
    }
  }

  @Test
  void a_body_with_the_wrong_hash_is_a_miss() throws IOException {
    cache.values.put(BODY, MANIFEST.toBuilder().setDataVersion(6).build().toByteArray());

    assertThat(manifests.find(INODE, MARK)).isNull();
  }

  @Test
  void a_head_with_an_impossible_length_is_a_miss() throws IOException {
    for (int length : new int[] {-1, 0, SliceBlockId.BYTES_MAX + 1}) {
      ByteBuffer.wrap(cache.values.get(HEAD)).putInt(length);
      assertThat(manifests.find(INODE, MARK)).isNull();
    }
  }

  @Test
  void the_manifest_of_another_inode_or_of_another_mark_with_the_same_key_is_a_miss()
      throws IOException {
    assertThat(manifests.find(new InodeId(6), MARK)).isNull();
    assertThat(manifests.find(INODE, MARK.toBuilder().setWriter(7).build())).isNull();
    assertThat(manifests.find(INODE, MARK.toBuilder().setSequence((1 << 30) + 3).build())).isNull();
  }
}
