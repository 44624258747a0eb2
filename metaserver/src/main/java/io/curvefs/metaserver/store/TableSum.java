package io.curvefs.metaserver.store;

import java.util.HashMap;
import java.util.Map;

/**
 * Defines totals over the rows of a table, by key. A store keeps totals for each instance, so
 * instances must be constants.
 *
 * @param <V> an immutable total
 */
public interface TableSum<K, V> {
  byte[] prefix();

  /** Adds a row to the totals if the sign is 1, and subtracts it if the sign is -1. */
  void add(Map<K, V> totals, RowView.Row row, int sign);

  /** Computes the totals from all rows of the table. */
  default Map<K, V> scan(RowView rows) {
    Map<K, V> totals = new HashMap<>();
    rows.forEachRow(prefix(), row -> add(totals, row, 1));
    return totals;
  }
}
