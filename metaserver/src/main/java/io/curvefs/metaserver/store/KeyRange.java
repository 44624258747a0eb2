package io.curvefs.metaserver.store;

/**
 * Consecutive keys.
 *
 * @param end exclusive
 */
@SuppressWarnings("ArrayRecordComponent") // never compared
public record KeyRange(byte[] begin, byte[] end) {
  public static KeyRange ofPrefix(byte[] prefix) {
    return new KeyRange(prefix, RowKeys.prefixEnd(prefix));
  }
}
