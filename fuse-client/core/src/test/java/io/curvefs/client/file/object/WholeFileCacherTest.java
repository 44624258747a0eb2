package io.curvefs.client.file.object;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.proto.Extent;
import io.curvefs.slice.ChunkLayout;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class WholeFileCacherTest {
  private static final FileContentVersionId FILE =
      new FileContentVersionId(7, 3, 2L * ChunkLayout.CHUNK_BYTES);

  private final List<Runnable> background = new ArrayList<>();
  private final List<Long> offsets = new ArrayList<>();
  private final WholeFileCacher files =
      new WholeFileCacher(
          (file, offset, blocks) -> {
            assertThat(blocks.stream().mapToLong(SliceBlockId::length).sum())
                .isEqualTo(ChunkLayout.CHUNK_BYTES);
            return offsets.add(offset);
          },
          background::add);

  private static List<Extent> chunk(int index) {
    return List.of(
        Extent.newBuilder()
            .setLength(ChunkLayout.CHUNK_BYTES)
            .setSlice(10L + index)
            .setSliceLength(ChunkLayout.CHUNK_BYTES)
            .build());
  }

  private void runAll() {
    List<Runnable> all = List.copyOf(background);
    background.clear();
    all.forEach(Runnable::run);
  }

  @Test
  void a_file_that_is_opened_for_each_record_waits_once() {
    for (int i = 0; i < 100; i++) {
      files.keep(FILE, (version, index) -> chunk(index));
    }
    assertThat(background).hasSize(1);
    runAll();
    assertThat(offsets).containsExactly(0L, (long) ChunkLayout.CHUNK_BYTES);

    files.keep(FILE, (version, index) -> chunk(index));
    assertThat(background).as("what came meanwhile is moved in").hasSize(1);
  }

  @Test
  void no_more_files_wait_than_memory_is_for() {
    for (int i = 0; i < WholeFileCacher.WAITING_MAX + 100; i++) {
      files.keep(new FileContentVersionId(i, 1, FILE.length()), (version, index) -> chunk(index));
    }
    assertThat(background).hasSize(WholeFileCacher.WAITING_MAX);
  }

  @Test
  void chunks_of_another_version_do_not_get_into_the_copy() {
    files.keep(FILE, (version, index) -> version == 3 && index == 0 ? chunk(0) : List.of());
    runAll();
    assertThat(offsets).containsExactly(0L);
  }
}
