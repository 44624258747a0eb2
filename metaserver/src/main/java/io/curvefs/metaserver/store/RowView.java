package io.curvefs.metaserver.store;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Rows, ordered by key as unsigned bytes. */
public interface RowView {
  /** Page size of {@link #forEachRow}. */
  int ROWS_PER_PAGE = 1000;

  /** The value of a key, or null. The caller may keep it. */
  byte @Nullable [] get(byte[] key);

  /** The message that is stored under a key, or null. */
  default <T extends MessageLite> @Nullable T get(byte[] key, Parser<T> parser) {
    byte[] value = get(key);
    return value == null ? null : parse(value, parser);
  }

  /**
   * Returns the rows whose keys start with a prefix, in key order.
   *
   * @param after the exclusive start key; null to start at the first row
   * @param limit the maximum number of rows
   */
  List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit);

  /** Visits all rows with a prefix in key order. The action may change or delete its row. */
  default void forEachRow(byte[] prefix, Consumer<Row> action) {
    byte @Nullable [] last = null;
    List<Row> page;
    do {
      page = scan(prefix, last, ROWS_PER_PAGE);
      for (Row row : page) {
        action.accept(row);
        last = row.key();
      }
    } while (page.size() == ROWS_PER_PAGE);
  }

  /**
   * Returns the row with the greatest key below the given key among those with the prefix, or null.
   */
  @Nullable Row lower(byte[] prefix, byte[] key);

  /**
   * Returns the totals of a table. A replica's current rows answer from memory; other views,
   * including snapshots, scan the table.
   */
  default <K, V> Map<K, V> totals(TableSum<K, V> sum) {
    return sum.scan(this);
  }

  /** Parses a stored value. A corrupt value stops the replica. */
  static <T extends MessageLite> T parse(byte[] bytes, Parser<T> parser) {
    try {
      return parser.parseFrom(bytes);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("a stored row is damaged", e);
    }
  }

  /** One row. The arrays belong to the caller. */
  @SuppressWarnings("ArrayRecordComponent") // never compared
  record Row(byte[] key, byte[] value) {
    public <T extends MessageLite> T parse(Parser<T> parser) {
      return RowView.parse(value, parser);
    }
  }
}
