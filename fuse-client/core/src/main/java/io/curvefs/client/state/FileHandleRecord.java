package io.curvefs.client.state;

import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The part of a file handle that survives the worker: a {@link RecordKind#FILE_HANDLE} record. */
public record FileHandleRecord(StateRecord record) {
  private static final Logger log = LoggerFactory.getLogger(FileHandleRecord.class);

  /** The field of a {@link RecordKind#DIRTY_FILE} record with the end of its data. */
  public static final int WRITTEN_END = 1;

  private static final int INODE = 0;
  private static final int HANDLE = 1;
  private static final int GENERATION = 2;
  private static final int WRITABLE = 3;
  private static final int HAS_WRITTEN = 4;
  private static final int HAS_LOST_DATA = 5;
  private static final int STALE_LENGTH = 6;
  private static final int BYPASSES_JOURNAL = 7;
  private static final int OPENER = 8;
  private static final int FIRST_WRITER = 9;
  private static final int SKIPPED_FLUSH = 10;
  private static final int PAGES_VERSION = 11;

  /** Further bits of the field {@link #WRITABLE}, which is 0 for a read-only handle. */
  private static final int ONLY_WRITES = 2;

  private static final int APPENDS = 4;
  private static final int DIRECT = 8;

  public static FileHandleRecord add(
      MountState state, InodeId inode, long handle, int generation, boolean writable) {
    return new FileHandleRecord(
        state.add(RecordKind.FILE_HANDLE, inode.value(), handle, generation, writable ? 1 : 0));
  }

  /**
   * Returns the handles of earlier workers. Those of files whose dirty data died with a worker are
   * marked as having lost data.
   */
  public static List<FileHandleRecord> inherit(MountState state) {
    List<StateRecord> dirty = state.inherited(RecordKind.DIRTY_FILE);
    Map<InodeId, Long> lostEnds = new HashMap<>();
    dirty.forEach(file -> lostEnds.put(new InodeId(file.get(0)), file.get(WRITTEN_END)));
    List<FileHandleRecord> handles =
        state.inherited(RecordKind.FILE_HANDLE).stream().map(FileHandleRecord::new).toList();
    for (FileHandleRecord handle : handles) {
      Long end = lostEnds.get(handle.inode());
      if (end != null) {
        handle.setStaleLength(Math.max(handle.staleLength(), end));
        handle.markLostData();
      }
    }
    for (InodeId inode : lostEnds.keySet()) {
      state.markLostData();
      log.error(
          "inode {}: data that was written but not flushed is lost with the previous worker; write,"
              + " fsync and close fail on the descriptors that were open",
          inode);
    }
    dirty.forEach(StateRecord::remove); // last, because this worker may be killed too
    return handles;
  }

  /** Returns the files that earlier workers have left open for writing. */
  public static Set<InodeId> inheritedWritable(MountState state) {
    return state.inherited(RecordKind.FILE_HANDLE).stream()
        .map(FileHandleRecord::new)
        .filter(FileHandleRecord::isWritable)
        .map(FileHandleRecord::inode)
        .collect(Collectors.toSet());
  }

  /**
   * Refuses to take over a removed file that has lost data after release 0.9 skipped its flush at
   * close. That worker fails the file's reads, whereas this one would return the rest as the whole.
   */
  public static void requireNoHiddenLoss(Path state) throws IOException {
    for (StateRecord saved : MountState.peek(state, RecordKind.FILE_HANDLE)) {
      if (saved.get(SKIPPED_FLUSH) != 0 && saved.get(HAS_LOST_DATA) != 0) {
        throw new IOException(
            ("a removed file (inode %s) has lost data and is still open: end the program that has"
                    + " it open, which 'lsof +L1' shows, and try again")
                .formatted(new InodeId(saved.get(INODE))));
      }
    }
  }

  public InodeId inode() {
    return new InodeId(record.get(INODE));
  }

  public long handle() {
    return record.get(HANDLE);
  }

  public int generation() {
    return (int) record.get(GENERATION);
  }

  public boolean isWritable() {
    return record.get(WRITABLE) != 0;
  }

  /**
   * Narrows what a writable handle is known to do.
   *
   * @param isDirect whether the reply to its open has made it bypass the page cache
   */
  public void setAccess(boolean onlyWrites, boolean appends, boolean isDirect) {
    record.set(
        WRITABLE,
        1 | (onlyWrites ? ONLY_WRITES : 0) | (appends ? APPENDS : 0) | (isDirect ? DIRECT : 0));
  }

  public boolean isDirect() {
    return (record.get(WRITABLE) & DIRECT) != 0;
  }

  public boolean mayRead() {
    return (record.get(WRITABLE) & ONLY_WRITES) == 0;
  }

  public boolean mayWriteInPlace() {
    return isWritable() && (record.get(WRITABLE) & APPENDS) == 0;
  }

  /** Whether the handle has O_RDWR and no O_APPEND. */
  public boolean isUpdater() {
    return mayRead() && mayWriteInPlace();
  }

  public boolean hasWritten() {
    return record.get(HAS_WRITTEN) != 0;
  }

  public void markWritten() {
    record.set(HAS_WRITTEN, 1);
  }

  public boolean hasLostData() {
    return record.get(HAS_LOST_DATA) != 0;
  }

  public void markLostData() {
    record.set(HAS_LOST_DATA, 1);
  }

  /** The length that the kernel may have because of lost data, or 0. */
  public long staleLength() {
    return record.get(STALE_LENGTH);
  }

  public void setStaleLength(long length) {
    record.set(STALE_LENGTH, length);
  }

  public boolean bypassesJournal() {
    return record.get(BYPASSES_JOURNAL) != 0;
  }

  public void markBypassesJournal() {
    record.set(BYPASSES_JOURNAL, 1);
  }

  /** Returns the thread that has opened the file; 0 if it is unknown. */
  public int opener() {
    return (int) record.get(OPENER);
  }

  public void setOpener(int thread) {
    record.set(OPENER, thread);
  }

  /** Returns the thread that has first written through the handle; 0 if it is unknown. */
  public int firstWriter() {
    return (int) record.get(FIRST_WRITER);
  }

  public void setFirstWriter(int thread) {
    record.set(FIRST_WRITER, thread);
  }

  /** The kernel's pages include all changes of other mounts up to this data version, if not 0. */
  public long pagesVersion() {
    return record.get(PAGES_VERSION);
  }

  public void advancePagesVersion(long version) {
    record.set(PAGES_VERSION, Math.max(version, pagesVersion()));
  }

  public void remove() {
    record.remove();
  }
}
