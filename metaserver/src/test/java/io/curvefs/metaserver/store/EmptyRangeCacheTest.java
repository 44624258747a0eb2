package io.curvefs.metaserver.store;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class EmptyRangeCacheTest {
  private static final byte[] NAME = {'n'};

  @TempDir Path directory;

  private static byte[] keyIn(int table, long inode) {
    return switch (table) {
      case 0 -> RowKeys.xattr(1, inode, NAME);
      case 1 -> RowKeys.chunk(1, inode, 0);
      default -> RowKeys.lock(RowKeys.dentry(1, inode, NAME));
    };
  }

  @Test
  void one_scan_answers_for_256_inodes() throws IOException {
    try (SharedRocksDbMemory memory = new SharedRocksDbMemory(16 << 20, 16 << 20);
        ReplicaRowStore store = ReplicaRowStore.open(directory, memory, damage -> {})) {
      EmptyRangeCache ranges = new EmptyRangeCache(new RowCache());
      assertThat(ranges.isEmpty(RowKeys.xattrs(1, 300), store)).isTrue();
      assertThat(LongStream.range(0, 1024).filter(inode -> ranges.isKnownEmpty(keyIn(0, inode))))
          .hasSize(256)
          .startsWith(256L);
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1, 2})
  void a_row_is_found_after_a_put_or_a_restore_into_an_empty_range(int table) throws IOException {
    byte[] key = keyIn(table, 300);
    try (SharedRocksDbMemory memory = new SharedRocksDbMemory(16 << 20, 16 << 20);
        ReplicaRowStore leader =
            ReplicaRowStore.open(directory.resolve("leader"), memory, damage -> {});
        ReplicaRowStore follower =
            ReplicaRowStore.open(directory.resolve("follower"), memory, damage -> {})) {
      assertThat(leader.writerView().get(keyIn(table, 301))).isNull();
      assertThat(follower.writerView().get(key)).isNull();
      WriteSet changes = new WriteSet(leader);
      changes.put(key, NAME);
      leader.write(changes);
      leader.checkpoint(directory.resolve("snapshot"));
      follower.restore(directory.resolve("snapshot"));

      for (RowView rows : List.of(leader, leader.writerView(), follower, follower.writerView())) {
        assertThat(rows.get(key)).isEqualTo(NAME);
        assertThat(rows.scan(Arrays.copyOf(key, key.length - 1), null, 2)).hasSize(1);
      }
    }
  }
}
