package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.PendingTruncations;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.SetAttributes;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class TruncationReclaimerTest {
  private static final InodeId FILE = new InodeId(2);
  private static final int CHUNKS = 10;
  private static final int EXTENTS = PendingTruncations.EXTENTS_PER_STEP / 4;

  @TempDir Path directory;
  private LocalGroup local;

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory);
    local.apply(
        Effect.newBuilder()
            .setInsertInode(
                InsertInode.newBuilder()
                    .setInode(
                        Inode.newBuilder()
                            .setId(FILE.value())
                            .setType(FileType.REGULAR)
                            .setNlink(1))));
    for (int chunk = 0; chunk < CHUNKS; chunk++) {
      ChunkExtents.Builder extents = ChunkExtents.newBuilder().setIndex(chunk);
      for (int i = 0; i < EXTENTS; i++) {
        extents.addExtents(
            Extent.newBuilder()
                .setChunkOffset(i)
                .setLength(1)
                .setSliceLength(1)
                .setSlice(1 + chunk * EXTENTS + i));
      }
      local.apply(
          Effect.newBuilder()
              .setCommitExtents(
                  CommitExtents.newBuilder()
                      .setInode(FILE.value())
                      .setLength(((long) chunk << 26) + EXTENTS)
                      .addChunks(extents)));
    }
  }

  @AfterEach
  void stop() {
    local.close();
  }

  private List<Row> rows(byte[] prefix) {
    return local.group().rows().scan(prefix, null, 100);
  }

  private boolean free(int fileSystem) throws Exception {
    return TruncationReclaimer.free(local.group(), local.leadership(), fileSystem);
  }

  @Test
  void what_a_truncate_has_left_is_freed_in_bounded_steps_by_whoever_leads() throws Exception {
    local.apply(
        Effect.newBuilder()
            .setSetAttributes(
                SetAttributes.newBuilder()
                    .setInode(FILE.value())
                    .setLength(0)
                    .setExtentsMax(PendingTruncations.EXTENTS_PER_STEP)));
    assertThat(rows(RowKeys.chunks(LocalGroup.FILE_SYSTEM))).hasSize(CHUNKS - 4);

    assertThat(free(LocalGroup.FILE_SYSTEM + 1)).as("another has nothing").isFalse();
    assertThat(free(LocalGroup.FILE_SYSTEM)).isTrue();
    assertThat(rows(RowKeys.chunks(LocalGroup.FILE_SYSTEM))).hasSize(CHUNKS - 8);
    local.restart();
    assertThat(free(LocalGroup.FILE_SYSTEM)).isTrue();

    assertThat(rows(RowKeys.chunks(LocalGroup.FILE_SYSTEM))).isEmpty();
    assertThat(free(LocalGroup.FILE_SYSTEM)).isFalse();
    assertThat(rows(RowKeys.garbage(LocalGroup.FILE_SYSTEM)))
        .extracting(row -> RowView.parse(row.value(), Garbage.parser()).getSlicesCount())
        .containsExactly(4 * EXTENTS, 4 * EXTENTS, 2 * EXTENTS);
    assertThat(
            new NamespaceRows(local.group().rows(), LocalGroup.FILE_SYSTEM)
                .inode(FILE)
                .getAllocated())
        .isZero();
  }
}
