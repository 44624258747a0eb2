package io.curvefs.client.file.object;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.StagedBlocks;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TailMergerTest {
  private static boolean isDue(long dataVersion, List<StagedBlocks> journaled) {
    CommitExtents.Builder append =
        CommitExtents.newBuilder()
            .setLength(200)
            .addAllStaged(journaled)
            .addChunks(
                ChunkExtents.newBuilder()
                    .addExtents(Extent.newBuilder().setChunkOffset(100).setLength(100)));
    Inode after =
        Inode.newBuilder()
            .setId(2)
            .setType(FileType.REGULAR)
            .setLength(200)
            .setDataVersion(dataVersion)
            .build();
    return !TailMerger.dueChunks(append, Attributes.of(after)).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 2, 3, 4})
  void one_of_seven_appends_examines_the_chunk_if_each_advances_the_version_by_a_few(int step) {
    for (long first = 1; first <= 16; first++) {
      assertThat(
              LongStream.iterate(first, version -> version + step)
                  .limit(7)
                  .filter(version -> isDue(version, List.of()))
                  .count())
          .as("from version %d", first)
          .isEqualTo(1);
    }
  }

  /** Bit i of {@code marks} says whether append i sets its mark before it is committed. */
  @Test
  void one_of_seven_write_back_appends_examines_the_chunk_whichever_of_them_are_marked() {
    List<StagedBlocks> journaled = List.of(StagedBlocks.getDefaultInstance());
    for (int marks = 0; marks < 1 << 7; marks++) {
      for (long first = 1; first <= 7; first++) {
        boolean isExamined = false;
        long version = first;
        for (int i = 0; i < 7; i++) {
          version += 1 + ((marks >> i) & 1);
          isExamined |= isDue(version, journaled);
        }
        assertThat(isExamined).as("marks %x from version %d", marks, first).isTrue();
      }
    }
  }
}
