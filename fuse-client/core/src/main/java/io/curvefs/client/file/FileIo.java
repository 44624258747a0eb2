package io.curvefs.client.file;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.CachedPlainFile;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** Reads, writes and flushes the data of one file. Shared by all its handles. Thread-safe. */
public interface FileIo extends FileAttributeView {
  /** Applies the metadata returned by an open, which then also applies to the other handles. */
  void opened(OpenedInode opened);

  /**
   * Replaces {@link #opened} for a handle of an earlier worker. Sends no request.
   *
   * @param generation the file's {@link Attributes#generation} at the open
   */
  default void inherited(int generation) {}

  /** Sets the listener for later writes, in place of any earlier one. */
  void setDurabilityListener(DurabilityListener listener);

  /** Sets the programs that own the uncommitted data from now on. At first they count as alive. */
  void setWriters(FileWriters writers);

  /** Creates a tracker for one reader's access pattern, which drives read-ahead. */
  ReadPatternTracker stream(long readAheadBytesMax);

  /**
   * Reads into dst until it is full or the file ends.
   *
   * @param attributes the attributes as this mount sees them
   * @return the bytes read; 0 at the end of the file
   */
  int read(ReadPatternTracker stream, long offset, ByteBuffer dst, Attributes attributes)
      throws IOException;

  /** Like {@link #read}, for data that the kernel keeps in its page cache. */
  default int readPages(
      ReadPatternTracker stream, long offset, ByteBuffer dst, Attributes attributes)
      throws IOException {
    return read(stream, offset, dst, attributes);
  }

  /**
   * Like {@link #read}, for a file with data in another mount's journal. Returns false, with the
   * position of dst unchanged, if a block is not cached or the file has changed.
   */
  default boolean tryReadPending(
      ReadPatternTracker stream, long offset, ByteBuffer dst, PendingContent content) {
    return false;
  }

  /**
   * Like {@link #read}, but without a copy. Returns null unless the whole range is cached in memory
   * in one piece; the caller then reads it.
   */
  default @Nullable PagedBytesRange borrow(
      ReadPatternTracker stream, long offset, int length, Attributes attributes)
      throws IOException {
    return null;
  }

  /**
   * Returns the local copy of the file's data, or null if there is none. Later reads may then
   * create one.
   *
   * @param attributes the attributes as this mount sees them
   */
  default @Nullable CachedPlainFile localCopy(Attributes attributes) {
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

  /** Like {@link #write}, for data that is merged if {@link ServedData#isTracked}. */
  default void write(long offset, ByteBuffer src, WriteKind kind, long failuresSeen)
      throws IOException {
    write(offset, src, failuresSeen);
  }

  /** Like {@link #write}, for zeros that allocate a hole, and that replace no other data. */
  default void fillHole(long offset, ByteBuffer zeros, long failuresSeen) throws IOException {
    write(offset, zeros, failuresSeen);
  }

  default ServedData served() {
    return ServedData.NONE;
  }

  /**
   * Like {@link #write}, for O_APPEND. The offset is provisional: the commit puts the data at the
   * end of the file, in the order of the calls, and keeps the parts of a write of up to 1 MiB
   * together.
   *
   * @param offset the end of the file as this mount sees it
   */
  default void append(long offset, ByteBuffer src, AppendPart part, long failuresSeen)
      throws IOException {
    write(offset, src, failuresSeen);
  }

  /**
   * Brackets all the work for one {@link #append}. It may continue the previous one, so flushes
   * wait for it however long it takes.
   */
  default void setAppending(boolean isAppending) {}

  /** Records that no write(2) is in progress, so that no part of an append is outstanding. */
  default void onWritesReturned() {}

  /**
   * Like {@link #withUncommitted}, for a length that programs see. If other mounts append too, it
   * waits briefly for a commit in flight, which the fetched attributes may or may not include.
   */
  default Attributes withAllAppends(AttributeSource committed) throws ErrorCodeException {
    return withUncommitted(committed);
  }

  /** Whether this mount or its kernel assumes offsets from before another host's truncation. */
  default boolean hasAppendedPastEnd(long kernelLength) throws ErrorCodeException {
    return false;
  }

  /**
   * Commits the appends that a read up to an offset needs, and returns whether it had to wait.
   * Those of a sole appender need no commit if they are {@linkplain AppendPart#isShown shown}, and
   * otherwise are only journaled and marked if their upload takes long.
   */
  @CanIgnoreReturnValue
  default boolean commitAppends(long end) throws IOException {
    return false;
  }

  /** Makes the commits of later appends wait until other mounts' marks have ended or are lost. */
  default void appendAfter(List<PendingWrite> marks) {}

  /** Writes data for a writer that depends on no earlier write. */
  default void write(long offset, ByteBuffer src) throws IOException {
    write(offset, src, failures());
  }

  /**
   * Returns once everything written is durable, and other mounts see it or wait for it.
   *
   * @throws IOException the data is still dirty and will be retried, unless {@link #failures} grew
   */
  void flush() throws IOException;

  /** Like {@link #flush}, but other mounts need not learn of the data. */
  default void makeDurable() throws IOException {
    flush();
  }

  /**
   * Sets pending marks for the journaled data, if that is possible without an upload. A later
   * worker gives up unmarked data if another mount has changed its range.
   */
  default void markJournaled() throws IOException {}

  /** Returns once all written data is committed and visible to other mounts. */
  void drain() throws IOException;

  /**
   * Attaches an attribute change to the pending commit of written data, so both go in one request.
   * The change is visible on this mount immediately.
   *
   * @param set must not include a length
   * @return false if no commit is certain to follow; the caller must then use {@link
   *     #setAttributes}
   */
  boolean attachToCommit(SetAttributes.Builder set);

  /**
   * Changes attributes in order with earlier writes, so that a write's time or length never
   * overrides values set after it.
   *
   * @param action performs the change on the metaserver
   */
  Attributes setAttributes(SetAttributes.Builder set, AttributeSource action) throws IOException;

  /**
   * Zeroes a range in order with earlier writes, and frees its storage. The file length is
   * unchanged, and any part of the range past the end is ignored.
   *
   * @return the attributes afterwards; empty if nothing changed
   */
  Optional<Attributes> punchHole(long offset, long length) throws IOException;

  /**
   * Returns whether the data is stored as objects, so space is unlimited and files can share data.
   */
  default boolean isInBucket() {
    return false;
  }

  /**
   * Signals that the data was changed other than by a write, such as by a truncate or another
   * mount.
   */
  void changed();

  /** Returns whether there is written data that other mounts cannot see yet. */
  boolean isDirty();

  /** Sets whether later writes skip the mount's write-back journal. By default they do not. */
  default void setBypassesJournal(boolean bypasses) {}

  /** Returns a test of whether any of the data that is in the journal now is still uncommitted. */
  default BooleanSupplier journaled() {
    return () -> false;
  }

  /** How often dirty data of this file was dropped. */
  long failures();

  /** The error for a writer whose file has had dirty data dropped. */
  static ErrorCodeException dataDropped(InodeId inode) {
    return ErrorCodeException.forUser(
        ErrorCode.EIO,
        "data written to inode " + inode + " was dropped (the log has the cause): open it again");
  }

  /** The error for an operation that concurrent changes of the file have interrupted too often. */
  static ErrorCodeException keepsChanging(InodeId inode) {
    return ErrorCodeException.forUser(
        ErrorCode.BUSY, "inode " + inode + " keeps changing concurrently");
  }

  /** Whether the start of the file could be prefetched, and is in no local cache. */
  default boolean isCold() {
    return false;
  }
}
