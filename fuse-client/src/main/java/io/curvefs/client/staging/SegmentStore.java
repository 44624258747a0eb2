package io.curvefs.client.staging;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Numbered files that only grow. Concurrent: reads and {@link #list} yes, all else by one thread at
 * a time.
 */
public interface SegmentStore extends Closeable {
  long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  /** Numbers of the segments there are, ascending. */
  List<Long> list() throws IOException;

  /**
   * A new, empty segment. When this returns its name survives a power cut; its content only as far
   * as it is forced.
   */
  Segment create(long number) throws IOException;

  /** A segment that is there, to read and to cut. */
  Segment open(long number) throws IOException;

  /**
   * Removes a segment. When this returns it is gone for good, power cut or not: what a later
   * segment says about it may then go too.
   */
  void delete(long number) throws IOException;

  /**
   * Keeps a segment aside as it is, whatever becomes of it here, until people delete it.
   * Repeatable; concurrent with everything, as what follows is. Survives a power cut when this
   * returns.
   *
   * @return the file, for people
   */
  String keep(long number) throws IOException;

  /**
   * Tells people about what is kept, until they delete it; in the stead of what was said under this
   * name before. Survives a power cut when this returns.
   *
   * @param name begins as {@link #keep} said
   */
  void note(String name, String text) throws IOException;

  /** What people were told and have not deleted, by name. */
  Map<String, String> notes() throws IOException;

  /**
   * Waits a moment before what could not be read is read again; returns at once if that is vain.
   */
  default void pause() {
    LockSupport.parkNanos(PAUSE_NANOS);
  }

  /**
   * Whether the next mount would find a segment: an open one can still be written and forced after
   * somebody has deleted it. Concurrent with everything.
   */
  default boolean exists(long number) throws IOException {
    return list().contains(number);
  }

  /** Where the segments are, for people. */
  String name();

  /** One file. Reads are concurrent with everything but {@link #close}. */
  interface Segment extends Closeable {
    long size() throws IOException;

    /** Writes all of the buffers at the end, in order; their positions advance. */
    void append(List<ByteBuffer> buffers) throws IOException;

    /** Returns once everything appended survives a power cut. */
    void force() throws IOException;

    /** Cuts what lies behind; survives a power cut when this returns. */
    void truncate(long size) throws IOException;

    /**
     * Fills dst.
     *
     * @throws IOException also when the segment ends before
     */
    void read(long offset, ByteBuffer dst) throws IOException;
  }
}
