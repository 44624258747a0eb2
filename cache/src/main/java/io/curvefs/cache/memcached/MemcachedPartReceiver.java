package io.curvefs.cache.memcached;

import io.curvefs.cache.SliceBlockId;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * One part requested from a server, and the data received for it. Filled by one thread, then
 * examined by another after the first has finished.
 */
final class MemcachedPartReceiver {
  private final MemcachedPartFormat format;
  private final SliceBlockId id;
  private final int part;
  private final String key;
  private final ByteBuffer header;
  private final List<ByteBuffer> content;
  private boolean present;

  /**
   * @param content destination buffers, whose remaining bytes add up to the part's length
   */
  MemcachedPartReceiver(
      MemcachedPartFormat format, SliceBlockId id, int part, List<ByteBuffer> content) {
    this.format = format;
    this.header = ByteBuffer.allocate(format.headerBytes());
    this.id = id;
    this.part = part;
    this.key = format.key(id, part);
    this.content = content.stream().map(ByteBuffer::slice).toList();
  }

  String key() {
    return key;
  }

  /** The length of a valid value. */
  int valueBytes() {
    return format.valueBytes(id, part);
  }

  /**
   * Records that the server has a value.
   *
   * @return whether to receive its data; false if its length is wrong
   */
  boolean begin(long valueBytes) {
    boolean first = !present;
    present = true;
    return first && valueBytes == valueBytes();
  }

  /** Consumes the next bytes of the value from {@code bytes}. */
  void receive(ByteBuffer bytes) {
    move(bytes, header);
    for (ByteBuffer piece : content) {
      move(bytes, piece);
    }
  }

  /** Returns the buffers for the rest of the value, in order. Filling them advances this part. */
  List<ByteBuffer> unfilled() {
    return Stream.concat(Stream.of(header), content.stream())
        .filter(ByteBuffer::hasRemaining)
        .toList();
  }

  private static void move(ByteBuffer from, ByteBuffer to) {
    int count = Math.min(from.remaining(), to.remaining());
    to.put(to.position(), from, from.position(), count);
    from.position(from.position() + count);
    to.position(to.position() + count);
  }

  /** Returns whether the server had a value, valid or not. */
  boolean isPresent() {
    return present;
  }

  /**
   * Turns the received data into the part's content. Call it only once.
   *
   * @return whether the value is complete and valid; if not, nobody may read the destination
   */
  boolean decode() {
    boolean whole = !header.hasRemaining();
    List<ByteBuffer> taken = new ArrayList<>();
    for (ByteBuffer piece : content) {
      whole &= !piece.hasRemaining();
      taken.add(piece.duplicate().flip());
    }
    return whole && format.decode(id, part, header, taken);
  }
}
