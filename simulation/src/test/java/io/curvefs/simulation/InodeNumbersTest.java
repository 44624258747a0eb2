package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("extended")
class InodeNumbersTest {
  /** cpio keeps 32 bits, and links the files in which those are equal. */
  @Test
  void the_files_of_a_tree_differ_in_the_low_32_bits_of_their_numbers() {
    ScriptedCluster.run(
        1,
        test -> {
          List<InodeId> tree = new ArrayList<>(List.of(InodeId.ROOT));
          for (int i = 0; i < 60; i++) {
            InodeId directory = test.create(InodeId.ROOT, "d" + i, FileType.DIRECTORY);
            tree.add(directory);
            tree.add(test.create(directory, "file", FileType.REGULAR));
          }

          assertThat(tree.stream().map(InodeId::partition).distinct()).hasSizeGreaterThan(10);
          assertThat(tree.stream().map(inode -> (int) inode.value())).doesNotHaveDuplicates();
        });
  }
}
