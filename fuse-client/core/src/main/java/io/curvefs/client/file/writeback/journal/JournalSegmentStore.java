package io.curvefs.client.file.writeback.journal;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;

/**
 * Stores numbered, append-only files. Reads and {@link #list} are thread-safe; other methods must
 * be called by one thread at a time.
 */
public interface JournalSegmentStore extends Closeable {
  /** Returns the numbers of the existing segments, in ascending order. */
  List<Long> list() throws IOException;

  /**
   * Creates an empty segment. Its directory entry is durable on return; its content is durable only
   * once fsynced.
   */
  Segment create(long number) throws IOException;

  /** Opens an existing segment for reading and truncation. */
  Segment open(long number) throws IOException;

  /** Deletes a segment durably, so that later segments with records about it may be deleted too. */
  void delete(long number) throws IOException;

  /**
   * Durably sets a segment aside, unchanged, until the operator deletes it, even if it is deleted
   * from the journal. Idempotent. Thread-safe, as are the following methods.
   *
   * @return the path of the preserved file, for messages
   */
  String setAside(long number) throws IOException;

  /**
   * Durably writes a note for the operator about a segment that was set aside, replacing any note
   * with the same name. The note stays until the operator deletes it.
   *
   * @param name must start with the result of {@link #setAside}
   */
  void writeNote(String name, String text) throws IOException;

  /** Returns the notes that the operator has not deleted, by name. */
  Map<String, String> notes() throws IOException;

  /** Pauses before a failed read is retried. Returns immediately if waiting cannot help. */
  void pause();

  /**
   * Whether the next mount would find a segment. An open segment can still be written and fsynced
   * after its file is deleted. Thread-safe.
   */
  default boolean exists(long number) throws IOException {
    return list().contains(number);
  }

  /** Returns the disk's free space less its reserve, which can be negative; 0 if it is unknown. */
  default long freeBytes() {
    return 0;
  }

  /** Returns the location of the segments, for messages. */
  String name();

  /** One segment file. Reads may run concurrently with any method except {@link #close}. */
  interface Segment extends Closeable {
    long size() throws IOException;

    /** Writes all of the buffers at the end, in order; their positions advance. */
    void append(List<ByteBuffer> buffers) throws IOException;

    /** Returns once all appended data is durable. */
    void force() throws IOException;

    /** Releases what only writing needs. Afterwards the segment can only be read and closed. */
    default void seal() throws IOException {}

    /** Durably truncates the segment to the given size. */
    void truncate(long size) throws IOException;

    /**
     * Fills {@code dst} from the given offset.
     *
     * @throws IOException if the read fails or the segment ends too early
     */
    void read(long offset, ByteBuffer dst) throws IOException;

    /** Fills consecutive buffers from the given offset, and fails likewise. */
    default void read(long offset, List<ByteBuffer> into) throws IOException {
      long at = offset;
      for (ByteBuffer dst : into) {
        int bytes = dst.remaining();
        read(at, dst);
        at += bytes;
      }
    }
  }
}
