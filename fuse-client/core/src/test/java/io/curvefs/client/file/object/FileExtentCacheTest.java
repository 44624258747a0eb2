package io.curvefs.client.file.object;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.file.FileDataListener;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.time.Scheduler;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class FileExtentCacheTest {
  private static final InodeId FILE = new InodeId(7);
  private static final Extent FIRST = Extent.newBuilder().setSlice(1).setLength(10).build();
  private static final Extent SECOND = Extent.newBuilder().setSlice(2).setLength(10).build();

  private final long requestedAt = Scheduler.SYSTEM.bootNanos();
  private final FileExtentCache cache =
      new FileExtentCache(null, Scheduler.SYSTEM, FILE, FileDataListener.IGNORING);
  private int decodings;

  private static Attributes at(long version) {
    return Attributes.of(Inode.newBuilder().setId(FILE.value()).setDataVersion(version).build());
  }

  private void open(long version, int chunksKnown, Extent extent) {
    FileChunks chunks =
        FileChunks.newBuilder()
            .setChunksKnown(chunksKnown)
            .addChunks(IndexedChunk.newBuilder().setChunk(Chunk.newBuilder().addExtents(extent)))
            .build();
    cache.opened(
        new OpenedInode(
            at(version),
            () -> {
              decodings++;
              return chunks;
            },
            requestedAt,
            true));
  }

  @Test
  void the_chunks_of_an_open_are_decoded_only_by_the_first_read() throws Exception {
    open(5, 2, FIRST);
    assertThat(cache.version()).isEqualTo(5);
    assertThat(decodings).isZero();

    assertThat(cache.extents(0)).containsExactly(FIRST);
    assertThat(cache.extents(1)).isEmpty();
    assertThat(decodings).isOne();
  }

  @Test
  void a_later_version_or_an_invalidation_drops_chunks_that_were_never_read() {
    open(5, 1, FIRST);
    cache.requireVersion(6);
    assertThat(cache.cachedAt(6)).isEmpty();

    open(6, 1, FIRST);
    cache.invalidate();
    assertThat(cache.cachedAt(6)).isEmpty();

    open(6, 2, FIRST);
    cache.invalidate(0);
    assertThat(cache.cachedAt(6)).containsOnlyKeys(1);
  }

  @Test
  void a_second_open_adds_to_the_first_unless_it_is_stale() {
    open(5, 2, FIRST);
    open(5, 1, SECOND);
    open(4, 1, FIRST);
    assertThat(cache.cachedAt(5)).isEqualTo(Map.of(0, List.of(SECOND), 1, List.of()));
  }

  @Test
  void a_commit_extends_chunks_that_were_never_read() throws Exception {
    open(5, 1, FIRST);
    cache.committed(at(6), List.of(ChunkExtents.newBuilder().addExtents(SECOND).build()));
    assertThat(cache.extents(0)).containsExactly(FIRST, SECOND);
  }
}
