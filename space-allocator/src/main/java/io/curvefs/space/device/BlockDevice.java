package io.curvefs.space.device;

import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * A volume: {@link #size} bytes that are read and written in whole blocks of {@link #BLOCK_BYTES}.
 *
 * <p>Thread-safe. Concurrent operations execute in any order; after two concurrent writes of the
 * same block, either may prevail. All operations are idempotent. Every operation ends within the
 * timeout that the device was opened with; one that must wait for others (a flush, a size refresh)
 * ends within three times that. An interrupt does not abort an operation, and the interrupt flag
 * stays set.
 *
 * <p>The device at this address may be replaced by a different one. As far as that can be detected,
 * every operation then fails with a {@link UnusableDeviceException} until the right device is back.
 *
 * <p>Buffers must be direct. Only the bytes between position and limit are used, and neither
 * changes. Buffers are passed to the device without a copy, except for direct I/O on memory that is
 * not aligned to {@link #BLOCK_BYTES}. The caller must not touch a buffer until the operation ends,
 * and never again if it ends with {@link DeviceTimeoutException}, because the device may still
 * access it.
 *
 * <p>Offsets and lengths must be multiples of {@link #BLOCK_BYTES}. Other values, heap buffers and
 * empty buffers cause an {@link IllegalArgumentException}. A range past the end causes an {@link
 * IOException}.
 */
public interface BlockDevice extends ReadableDevice, AutoCloseable {
  /** Unit of all ranges. */
  int BLOCK_BYTES = 4096;

  /**
   * Queries the size of the device again, because it may have grown, and returns it. Waits for
   * in-flight operations.
   */
  long refreshSize() throws IOException;

  /**
   * Writes the buffer to the device. A write that returns normally is complete. After a failure,
   * each block of the range may be old, new or torn. In both cases, an unanswered copy of the write
   * may still take effect later; see {@link UnansweredWriteListener}.
   *
   * <p>The written data is visible to other readers on this host, and on other hosts unless the
   * page cache of {@code file:} holds it.
   */
  void write(ByteBuffer from, long offset) throws IOException;

  /** Writes, and reports the unanswered copies. By default, every failed write counts as one. */
  default void write(ByteBuffer from, long offset, UnansweredWriteListener listener)
      throws IOException {
    try {
      write(from, offset);
    } catch (IOException e) {
      listener.onUnanswered(() -> false);
      throw e;
    }
  }

  /**
   * Makes all previously completed writes durable.
   *
   * <p>If this fails, the writes since the last successful flush may be lost. Retrying the flush
   * does not restore them; they must be written again. The failure may have been reported to
   * another caller's flush. Callers that share a device must therefore read {@link #epoch} before
   * their first write, and trust a flush only if the epoch is unchanged afterwards. {@link
   * #flushSince} does that.
   */
  void flush() throws IOException;

  /**
   * Returns a counter that increases whenever acknowledged but unflushed writes may have been lost.
   */
  long epoch();

  /**
   * Flushes, and fails if writes since the given epoch may have been lost.
   *
   * @param epoch the value of {@link #epoch} before the first of the writes
   */
  default void flushSince(long epoch) throws IOException {
    flush();
    if (epoch() != epoch) {
      throw new LostWritesException(name());
    }
  }

  /**
   * Discards a range, whose contents are undefined afterwards. Advisory: a device may ignore it in
   * whole or in part.
   *
   * @return whether the device supports discard
   */
  boolean discard(long offset, long length) throws IOException;

  /**
   * Discards, and reports the unanswered copies. By default, every failed discard counts as one.
   */
  default boolean discard(long offset, long length, UnansweredWriteListener listener)
      throws IOException {
    try {
      return discard(offset, length);
    } catch (IOException e) {
      listener.onUnanswered(() -> false);
      throw e;
    }
  }

  /** Whether writes are system calls, which the kernel finishes before this process is gone. */
  default boolean completesWritesOnExit() {
    return false;
  }

  /**
   * Whether no abandoned write can still take effect, as far as this host can tell. A system call
   * on an unresponsive disk cannot be cancelled.
   */
  default boolean isSettled() {
    return true;
  }

  /**
   * Whether this is a device of the kernel, which may be impossible to map again while it is open.
   */
  default boolean holdsMapping() {
    return false;
  }

  /** Closes the device without flushing it. In-flight operations fail with an IOException. */
  @Override
  void close();
}
