package io.curvefs.metaserver.store;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RunningTotalsTest {
  private int rowsRead;

  private final TableSum<String, Integer> sum =
      new TableSum<>() {
        @Override
        public byte[] prefix() {
          return new byte[] {1};
        }

        @Override
        public void add(Map<String, Integer> totals, RowView.Row row, int sign) {
          rowsRead++;
          totals.merge("all", sign * row.value()[0], Integer::sum);
        }
      };

  @Test
  void totals_follow_writes_and_restores_and_read_only_the_changed_rows(@TempDir Path directory)
      throws IOException {
    try (SharedRocksDbMemory memory = new SharedRocksDbMemory(16 << 20, 16 << 20);
        ReplicaRowStore store =
            ReplicaRowStore.open(directory.resolve("rows"), memory, damage -> {})) {
      WriteSet first = new WriteSet(store);
      for (byte key = 0; key < 100; key++) {
        first.put(new byte[] {1, key}, new byte[] {1});
      }
      store.write(first);
      store.checkpoint(directory.resolve("checkpoint"));
      assertThat(store.totals(sum)).containsEntry("all", 100);

      rowsRead = 0;
      WriteSet second = new WriteSet(store);
      second.put(new byte[] {1, 0}, new byte[] {11});
      second.delete(new byte[] {1, 1});
      second.delete(new byte[] {1, 101});
      second.put(new byte[] {2, 0}, new byte[] {50});
      store.write(second);
      assertThat(store.totals(sum)).containsEntry("all", 109);
      assertThat(rowsRead).isEqualTo(3);

      store.restore(directory.resolve("checkpoint"));
      assertThat(store.totals(sum)).containsEntry("all", 100);
    }
  }
}
