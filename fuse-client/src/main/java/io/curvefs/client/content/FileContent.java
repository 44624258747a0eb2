package io.curvefs.client.content;

import io.curvefs.cache.LocalCopy;
import io.curvefs.cache.page.PagedRange;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The bytes of one file, shared by all its handles. Thread-safe. */
public interface FileContent {
  InodeId inode();

  /** What an open has brought is news for the other handles too. */
  void opened(NamespaceClient.Opened opened);

  /** A read of its own sequence: what is read ahead follows from it. */
  ReadStream stream(long readAheadBytesMax);

  /**
   * Reads into dst, as much as fits and the file has.
   *
   * @param attributes as they look from this mount
   * @return bytes read; 0 at the end of the file
   */
  int read(ReadStream stream, long offset, ByteBuffer dst, Attributes attributes)
      throws IOException;

  /**
   * Like {@link #read}, but without a copy. Returns null unless the whole range is cached in memory
   * in one piece; the caller then reads it.
   */
  default @Nullable PagedRange borrow(
      ReadStream stream, long offset, int length, Attributes attributes) throws IOException {
    return null;
  }

  /**
   * The local copy of this content; null: there is none, but what is read from now on may make one.
   *
   * @param attributes as they look from this mount
   */
  default @Nullable LocalCopy localCopy(Attributes attributes) {
    return null;
  }

  /**
   * Accepts bytes, which stay dirty until they are durable or dropped. The position of src advances
   * over those that were accepted.
   *
   * @param failuresSeen {@link #failures} when the writer opened the file. If data was dropped
   *     since, the write fails: it could leave a hole where that data was
   */
  void write(long offset, ByteBuffer src, long failuresSeen) throws IOException;

  /** The same for a writer that depends on no earlier write. */
  default void write(long offset, ByteBuffer src) throws IOException {
    write(offset, src, failures());
  }

  /**
   * Returns once everything written is durable.
   *
   * @throws IOException the data is still dirty and will be retried, unless {@link #failures} grew
   */
  void flush() throws IOException;

  /** How far writing is; whoever begins to write notes it for {@link #closing}. */
  default long turn() {
    return 0;
  }

  /**
   * What close(2) waits for behind writes: {@link #flush}, and that others do not see half of them.
   *
   * @param since {@link #turn} before the first of them
   */
  default void closing(long since) throws IOException {
    flush();
  }

  /** Returns once everything written is committed, for others to see. */
  void drain() throws IOException;

  /**
   * Has attributes go with bytes that are written and still to be committed, in one request. Here
   * they show at once.
   *
   * @param set without a length
   * @return false: no commit is sure to come that could bring them; {@link #setAttributes} then
   */
  boolean takeAlong(SetAttributes.Builder set);

  /**
   * Changes attributes in order with what was written: neither the time nor the length of a write
   * overtakes those that are set after it.
   *
   * @param action does it at the metaserver
   */
  Attributes setAttributes(SetAttributes.Builder set, AttributeSource action) throws IOException;

  /**
   * Makes zeros of a range, in order with what was written before, and frees what backed it. The
   * length stays; what of the range is behind it is passed over.
   *
   * @return the attributes afterwards; empty: nothing was changed
   */
  Optional<Attributes> punchHole(long offset, long length) throws IOException;

  /** Whether the bytes are objects: there is room for all, and files can share them. */
  default boolean isInBucket() {
    return false;
  }

  /** The file is about to get longer without a write: others see zeros until there is one. */
  default void lengthening() {}

  /** The file's bytes were changed by something else than writes: a truncate, another mount. */
  void changed();

  /** Whether something is written that nobody else can see yet. */
  boolean isDirty();

  /**
   * The attributes as they look from this mount. What is uncommitted is noted before the attributes
   * are asked for: a commit in between is in the one or in the other.
   */
  Attributes withUncommitted(AttributeSource committed) throws RefusedException;

  /** How often dirty data of this file was dropped. */
  long failures();

  /** The error for a writer whose file has had dirty data dropped. */
  static RefusedException dataDropped(InodeId inode) {
    return new RefusedException(
        Refusal.EIO,
        "data written to inode " + inode + " was dropped (the log has the cause): open it again");
  }

  /** Where attributes come from. */
  @FunctionalInterface
  interface AttributeSource {
    Attributes get() throws RefusedException;
  }
}
