package io.curvefs.metaserver.store;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Rows, ordered by key as unsigned bytes. */
public interface View {
  /** The value of a key, or null. The caller may keep it. */
  byte @Nullable [] get(byte[] key);

  /** The message that is stored under a key, or null. */
  default <T extends MessageLite> @Nullable T get(byte[] key, Parser<T> parser) {
    byte[] value = get(key);
    return value == null ? null : parse(value, parser);
  }

  /**
   * Rows whose keys begin with a prefix, in order.
   *
   * @param after only rows behind this key; null: from the first
   * @param limit most rows to return
   */
  List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit);

  /** The row with the greatest key before this one, of those that begin with a prefix; or null. */
  @Nullable Row lower(byte[] prefix, byte[] key);

  /** Reads a stored value; one that cannot be read stops the replica. */
  static <T extends MessageLite> T parse(byte[] bytes, Parser<T> parser) {
    try {
      return parser.parseFrom(bytes);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("a stored row is damaged", e);
    }
  }

  /** One row. The arrays belong to the caller. */
  @SuppressWarnings("ArrayRecordComponent") // never compared
  record Row(byte[] key, byte[] value) {}
}
