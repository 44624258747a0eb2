package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.testing.TestSeed;
import java.util.List;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class StoredInodesTest {
  private static final int FILE_SYSTEM = 3;

  private final MemoryRows rows = new MemoryRows();
  private int gets;
  private int scans;

  private final RowView counted =
      new RowView() {
        @Override
        public byte[] get(byte[] key) {
          gets++;
          return rows.get(key);
        }

        @Override
        public List<Row> scan(byte[] prefix, byte[] after, int limit) {
          scans++;
          return rows.scan(prefix, after, limit);
        }

        @Override
        public Row lower(byte[] prefix, byte[] key) {
          return rows.lower(prefix, key);
        }
      };

  private void store(LongStream ids) {
    WriteSet written = new WriteSet(rows);
    ids.forEach(id -> written.put(RowKeys.inode(FILE_SYSTEM, id), Long.toString(id).getBytes()));
    rows.write(written);
  }

  @Test
  void files_that_were_made_together_are_read_in_one_go() {
    store(LongStream.range(1, 500));
    long[] ids = LongStream.range(100, 300).map(id -> 399 - id).toArray();
    InodeBatchReader found = InodeBatchReader.read(counted, FILE_SYSTEM, ids);
    assertThat(found.get(100)).isEqualTo("100".getBytes());
    assertThat(found.get(299)).isEqualTo("299".getBytes());
    assertThat(scans).as("by 256 numbers").isEqualTo(2);
    assertThat(gets).isZero();
  }

  @Test
  void each_is_what_it_would_be_if_it_were_looked_up() {
    for (long seed : TestSeed.range(200)) {
      Random random = new Random(seed);
      int range = 1 + random.nextInt(400);
      int odds = 1 + random.nextInt(5);
      store(LongStream.range(1, range).filter(id -> random.nextInt(odds) == 0));
      long[] ids = random.longs(random.nextInt(300), 1, range + 1).toArray();
      InodeBatchReader found = InodeBatchReader.read(counted, FILE_SYSTEM, ids);
      for (long id : ids) {
        assertThat(found.get(id))
            .as("inode %d, seed %d", id, seed)
            .isEqualTo(rows.get(RowKeys.inode(FILE_SYSTEM, id)));
      }
    }
  }
}
