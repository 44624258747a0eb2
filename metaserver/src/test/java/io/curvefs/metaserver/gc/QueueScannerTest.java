package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.RowView;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class QueueScannerTest {
  private static final RaftGroupId GROUP = new RaftGroupId(1);
  private static final byte[] PREFIX = {7};
  private static final int ROWS = 100;
  private static final long NANOS_PER_DELETED_ROW = 1_000_000;

  /** Whether each row is still there; a scan steps over the others. */
  private final NavigableMap<Byte, Boolean> rows = new TreeMap<>();

  private long steppedOver;
  private long now;
  private final QueueScanner queues =
      new QueueScanner(() -> now, () -> steppedOver * NANOS_PER_DELETED_ROW);

  private final RowView view =
      new RowView() {
        @Override
        public byte[] get(byte[] key) {
          throw new UnsupportedOperationException();
        }

        @Override
        public Row lower(byte[] prefix, byte[] key) {
          throw new UnsupportedOperationException();
        }

        @Override
        public List<Row> scan(byte[] prefix, byte[] after, int limit) {
          List<Row> found = new ArrayList<>();
          for (Map.Entry<Byte, Boolean> row :
              rows.tailMap(after == null || after.length == 1 ? -1 : after[1], false).entrySet()) {
            if (found.size() == limit) {
              break;
            }
            if (row.getValue()) {
              found.add(new Row(new byte[] {PREFIX[0], row.getKey()}, new byte[0]));
            } else {
              steppedOver++;
            }
          }
          return found;
        }
      };

  @BeforeEach
  void fill() {
    for (byte i = 0; i < ROWS; i++) {
      rows.put(i, true);
    }
  }

  private QueueScanner.QueuePage next() {
    return queues.next(GROUP, view, PREFIX, 10);
  }

  /** Deletes the first seven rows of each page. */
  private void drain() {
    for (QueueScanner.QueuePage page = next(); !page.rows().isEmpty(); page = next()) {
      int done = Math.min(7, page.rows().size());
      page.rows().subList(0, done).forEach(row -> rows.put(row.key()[1], false));
      page.resumeAt(done);
    }
  }

  @Test
  void a_pass_never_steps_over_what_it_has_deleted() {
    drain();
    assertThat(rows.values()).containsOnly(false);
    assertThat(steppedOver).isZero();
  }

  @Test
  void an_unfinished_first_row_comes_again() {
    next().resumeAt(0);
    assertThat(next().rows().get(0).key()).containsExactly(7, 0);
  }

  @Test
  void a_slow_start_delays_the_next_pass() {
    drain();
    assertThat(next().rows()).isEmpty();
    rows.put((byte) 0, true);
    assertThat(next().rows()).isEmpty();
    assertThat(steppedOver).isEqualTo(ROWS);
    now += 50 * ROWS * NANOS_PER_DELETED_ROW;
    assertThat(next().rows()).hasSize(1);
  }
}
