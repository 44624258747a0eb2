package io.curvefs.metaserver.store;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.metaserver.store.RowView.Row;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The totals of one store's tables, in memory. A table is scanned on first use, and its totals then
 * change atomically with each write. Thread-safe. The monitor is taken before the store's lock.
 */
final class RunningTotals {
  @GuardedBy("this")
  private final Map<TableSum<?, ?>, Totals<?, ?>> tables = new HashMap<>();

  private record Totals<K, V>(TableSum<K, V> sum, Map<K, V> values) {
    void apply(WriteSet changes, RowView before) {
      byte[] prefix = sum.prefix();
      changes.forEach(
          (key, value) -> replace(prefix, before, key, value),
          key -> replace(prefix, before, key, null));
    }

    private void replace(byte[] prefix, RowView before, byte[] key, byte @Nullable [] value) {
      if (!RowKeys.startsWith(key, prefix)) {
        return;
      }
      byte[] old = before.get(key);
      if (old != null) {
        sum.add(values, new Row(key, old), -1);
      }
      if (value != null) {
        sum.add(values, new Row(key, value), 1);
      }
    }
  }

  @SuppressWarnings("unchecked") // each value was made from its key
  synchronized <K, V> Map<K, V> get(TableSum<K, V> sum, RowView rows) {
    Totals<?, ?> totals = tables.computeIfAbsent(sum, absent -> new Totals<>(sum, sum.scan(rows)));
    return new HashMap<>((Map<K, V>) totals.values());
  }

  /** Runs the write of the changes to the rows, and returns its result. */
  synchronized long write(WriteSet changes, RowView rows, LongSupplier write) {
    try {
      tables.values().forEach(totals -> totals.apply(changes, rows));
      return write.getAsLong();
    } catch (RuntimeException e) {
      clear();
      throw e;
    }
  }

  /** Forgets the totals, after the rows were replaced. */
  synchronized void clear() {
    tables.clear();
  }
}
