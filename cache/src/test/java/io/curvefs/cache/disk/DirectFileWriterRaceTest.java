package io.curvefs.cache.disk;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.AbstractList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DirectFileWriterRaceTest {
  @Test
  void a_missing_directory_is_not_taken_for_a_lack_of_direct_io(@TempDir Path root) {
    Path shard = root.resolve("shard");
    ByteBuffer block = ByteBuffer.allocateDirect(2 << 20).alignedSlice(4096);
    // Another writer creates the directory just as the buffered fallback copies the list.
    List<ByteBuffer> content =
        new AbstractList<>() {
          @Override
          public ByteBuffer get(int index) {
            return block;
          }

          @Override
          public int size() {
            return 1;
          }

          @Override
          public Object[] toArray() {
            shard.toFile().mkdir();
            return super.toArray();
          }
        };

    assertThatThrownBy(
            () ->
                new DirectFileWriter()
                    .write(shard.resolve("block"), content, ByteBuffer.allocate(1)))
        .isInstanceOf(NoSuchFileException.class);
  }
}
