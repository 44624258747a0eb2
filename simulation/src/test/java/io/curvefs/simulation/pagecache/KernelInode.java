package io.curvefs.simulation.pagecache;

import io.curvefs.id.InodeId;
import io.curvefs.simulation.SplitChecker;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;

/**
 * The length and the pages that the kernel has cached of one file. Comments name the functions of
 * Linux that a method stands for.
 */
final class KernelInode {
  static final int PAGE = 4096;

  private static final int READ_AHEAD_PAGES = 32;

  final InodeId id;

  /** The inode's lock, which writes, truncations and fsync hold. */
  final Semaphore lock;

  /** Files with a writable mapping. The kernel writes back through the latest. */
  final List<Descriptor> mappedWriters = new ArrayList<>();

  private final SimulatedKernel kernel;
  private final NavigableMap<Long, Page> pages = new TreeMap<>();

  /** Before Linux 6.16 the request has a copy, so the page itself may be gone. */
  private final Set<Long> inWriteBack = new HashSet<>();

  private CompletableFuture<Boolean> nextChange = new CompletableFuture<>();
  private long length;
  private long attributeVersion;
  private long attributesExpireAt;
  private boolean isLengthValid;

  /** Set during a truncation or an extending write, which no reply may undo. */
  private boolean isLengthUnstable;

  private boolean isTruncating;
  private int writeBackErrors;

  private static final class Page {
    final byte[] bytes = new byte[PAGE];
    boolean isUpToDate;
    boolean isLocked;
    boolean isDirty;
  }

  KernelInode(SimulatedKernel kernel, InodeId id) {
    this.kernel = kernel;
    this.id = id;
    lock = kernel.process.newSemaphore(1, true);
  }

  private void await(BooleanSupplier condition) {
    while (!condition.getAsBoolean()) {
      kernel.process.join(nextChange);
    }
  }

  private void wakeWaiters() {
    CompletableFuture<Boolean> change = nextChange;
    nextChange = new CompletableFuture<>();
    change.complete(true);
  }

  // ---- attributes ----

  long length() {
    return length;
  }

  boolean hasAttributes() {
    return kernel.process.nanoTime() < attributesExpireAt;
  }

  boolean hasLength() {
    return hasAttributes() && isLengthValid;
  }

  /** fuse_change_attributes, for the reply to a request that was sent at this version. */
  void applyReply(long newLength, long requestVersion) {
    if (attributeVersion > requestVersion || isLengthUnstable) {
      kernel.count("reply-discarded");
    } else {
      setAttributes(newLength);
    }
  }

  private void setAttributes(long newLength) {
    attributeVersion = kernel.nextAttributeVersion();
    attributesExpireAt = kernel.process.nanoTime() + kernel.requests().attributeTimeout().toNanos();
    isLengthValid = true;
    if (length != newLength) {
      length = newLength;
      Map<Long, Page> beyond = new TreeMap<>(pages.tailMap(newLength / PAGE));
      kernel.preempt(Delay.NEW_LENGTH);
      beyond.forEach((index, page) -> truncatePage(index, page, newLength));
      kernel.preempt(Delay.ZEROED_PAGE);
      dropPages(0, Long.MAX_VALUE);
    }
  }

  /** fuse_reverse_inval_inode. */
  void invalidateAttributes() {
    attributeVersion = kernel.nextAttributeVersion();
    attributesExpireAt = 0;
  }

  /** fuse_write_update_attr. */
  void onWritten(long end) {
    attributeVersion = kernel.nextAttributeVersion();
    length = Math.max(length, end);
    isLengthValid = false;
  }

  /** fuse_notify_store of the last byte, whose copy fails. */
  void raiseLength(long newLength) {
    if (newLength > length) {
      onWritten(newLength);
    }
    unlock(lockPage((newLength - 1) / PAGE));
  }

  /** fuse_do_setattr. The caller has the inode's lock. */
  void truncate(long newLength) throws IOException {
    truncate(() -> kernel.requests().truncate(id, newLength));
  }

  void truncate(SimulatedKernel.AttributeRequest request) throws IOException {
    awaitWriteBack();
    isTruncating = true;
    isLengthUnstable = true;
    try {
      long replied;
      try {
        replied = request.send();
      } finally {
        isTruncating = false;
        wakeWaiters();
      }
      setAttributes(replied);
    } finally {
      isLengthUnstable = false;
    }
  }

  // ---- pages ----

  private boolean isLocked(long index) {
    return pages.containsKey(index) && pages.get(index).isLocked;
  }

  private Page lockPage(long index) {
    await(() -> !isLocked(index));
    Page page = pages.computeIfAbsent(index, absent -> new Page());
    page.isLocked = true;
    return page;
  }

  private void unlock(Page page) {
    page.isLocked = false;
    wakeWaiters();
  }

  /**
   * truncate_pagecache. It spares a page that was read after the length was set. Linux would zero
   * later appends in it, if it suspended the caller for that long, and no mount can prevent that.
   */
  private void truncatePage(long index, Page found, long newLength) {
    Page page = lockForRemoval(index);
    if (page.equals(found) && index * PAGE >= newLength) {
      pages.remove(index);
    } else if (page.equals(found)) {
      Arrays.fill(page.bytes, (int) (newLength % PAGE), PAGE, (byte) 0);
    }
    unlock(page);
  }

  /** invalidate_inode_pages2_range, which writes back one dirty page at a time. */
  void dropPages(long from, long to) {
    for (long index : List.copyOf(pages.subMap(from / PAGE, true, to / PAGE, true).keySet())) {
      Page page = lockForRemoval(index);
      if (page.isDirty) {
        kernel.count("dirty-page-dropped");
        startWriteBack(index, 1);
        await(() -> !inWriteBack.contains(index));
      }
      pages.remove(index);
      unlock(page);
    }
  }

  private Page lockForRemoval(long index) {
    Page page = lockPage(index);
    await(() -> kernel.isOld() || !inWriteBack.contains(index));
    return page;
  }

  /** Evicts about half of the pages that are not in use. */
  void reclaim() {
    pages
        .entrySet()
        .removeIf(
            entry ->
                !entry.getValue().isLocked
                    && !entry.getValue().isDirty
                    && (kernel.isOld() || !inWriteBack.contains(entry.getKey()))
                    && kernel.process.simulation().chance(0.5));
  }

  // ---- reads ----

  /** filemap_read: checks the length again once it has a page. */
  byte[] read(long handle, long offset, int count) throws IOException {
    byte[] bytes = new byte[(int) Math.max(0, Math.min(count, length - offset))];
    int done = 0;
    while (done < bytes.length && offset + done < length) {
      long at = offset + done;
      Page page = upToDate(handle, at / PAGE);
      int part = (int) Math.max(0, Math.min(partOfPage(at, bytes.length - done), length - at));
      System.arraycopy(page.bytes, (int) (at % PAGE), bytes, done, part);
      done += part;
    }
    return Arrays.copyOf(bytes, done);
  }

  /** Returns the byte that a read would get without any request or wait, or -1. */
  int cachedByte(long offset) {
    Page page = pages.get(offset / PAGE);
    return offset < length && page != null && page.isUpToDate
        ? Byte.toUnsignedInt(page.bytes[(int) (offset % PAGE)])
        : -1;
  }

  private static int partOfPage(long offset, int count) {
    return (int) Math.min(count, PAGE - offset % PAGE);
  }

  /** Reads ahead if the page is missing. After an error it reads the page alone. */
  private Page upToDate(long handle, long index) throws IOException {
    int missing = 0;
    while (missing < READ_AHEAD_PAGES
        && (index + missing) * PAGE < length
        && !pages.containsKey(index + missing)) {
      missing++;
    }
    if (missing > 0) {
      List<Page> ahead = new ArrayList<>();
      while (ahead.size() < missing) {
        ahead.add(lockPage(index + ahead.size()));
      }
      try {
        fill(handle, index, ahead);
      } catch (IOException e) {
        SplitChecker.requireNoWrongGroup(e);
        kernel.count("read-ahead-failed");
      }
      ahead.forEach(this::unlock);
    }
    if (pages.containsKey(index) && pages.get(index).isUpToDate) {
      return pages.get(index);
    }
    Page page = lockPage(index);
    try {
      if (!page.isUpToDate) {
        fill(handle, index, List.of(page));
      }
      return page;
    } finally {
      unlock(page);
    }
  }

  /** Pads a short reply with zeros. fuse_short_read lowers the length unless it has changed. */
  private void fill(long handle, long first, List<Page> locked) throws IOException {
    await(() -> inWriteBack.stream().noneMatch(i -> i >= first && i < first + locked.size()));
    long requestVersion = kernel.attributeVersion();
    byte[] reply = kernel.requests().read(id, handle, first * PAGE, locked.size() * PAGE, true);
    long end = first * PAGE + reply.length;
    if (reply.length < locked.size() * PAGE
        && end < length
        && attributeVersion <= requestVersion
        && !isLengthUnstable) {
      attributeVersion = kernel.nextAttributeVersion();
      length = end;
    }
    byte[] padded = Arrays.copyOf(reply, locked.size() * PAGE);
    for (int i = 0; i < locked.size(); i++) {
      System.arraycopy(padded, i * PAGE, locked.get(i).bytes, 0, PAGE);
      locked.get(i).isUpToDate = true;
    }
  }

  // ---- writes ----

  /** fuse_perform_write. The caller has the inode's lock. */
  void write(Descriptor file, long offset, byte[] bytes) throws IOException {
    isLengthUnstable = offset + bytes.length > length;
    int done = 0;
    try {
      while (done < bytes.length) {
        done += writeOnce(file, offset + done, Arrays.copyOfRange(bytes, done, bytes.length));
      }
      file.onWriteEnded();
    } finally {
      onWritten(done == 0 ? 0 : offset + done);
      isLengthUnstable = false;
    }
  }

  /** A request ends with the first page that is not up to date, and only that one stays locked. */
  private int writeOnce(Descriptor file, long offset, byte[] bytes) throws IOException {
    List<Page> written = new ArrayList<>();
    int count = 0;
    Page last;
    do {
      long at = offset + count;
      int part = partOfPage(at, bytes.length - count);
      last = lockPage(at / PAGE);
      System.arraycopy(bytes, count, last.bytes, (int) (at % PAGE), part);
      last.isUpToDate |= part == PAGE;
      if (last.isUpToDate) {
        unlock(last);
      }
      written.add(last);
      count += part;
    } while (count < bytes.length && last.isUpToDate);
    boolean holdsLast = !last.isUpToDate;
    if (count < bytes.length) {
      file.onWriteSplit();
    }
    for (int i = 0; i < written.size(); i++) { // fuse_send_write_pages
      long index = offset / PAGE + i;
      await(() -> !inWriteBack.contains(index));
    }
    try {
      kernel.requests().write(id, file, offset, Arrays.copyOf(bytes, count));
      return count;
    } catch (IOException e) {
      written.forEach(page -> page.isUpToDate = false);
      throw e;
    } finally {
      if (holdsLast) {
        unlock(last);
      }
    }
  }

  // ---- mappings ----

  /**
   * Loads or stores through a mapping: filemap_fault and fuse_page_mkwrite.
   *
   * @return the number of bytes before the first SIGBUS
   */
  int access(long handle, long offset, byte[] bytes, boolean stores) throws IOException {
    int done = 0;
    while (done < bytes.length && (offset + done) / PAGE * PAGE < length) {
      long at = offset + done;
      long index = at / PAGE;
      Page page = upToDate(handle, index);
      int part = partOfPage(at, bytes.length - done);
      if (index * PAGE >= length) {
        break;
      } else if (!stores) {
        System.arraycopy(page.bytes, (int) (at % PAGE), bytes, done, part);
        done += part;
      } else if (page.isLocked || inWriteBack.contains(index)) {
        await(() -> !isLocked(index) && !inWriteBack.contains(index));
      } else {
        System.arraycopy(bytes, done, page.bytes, (int) (at % PAGE), part);
        page.isDirty = true;
        done += part;
      }
    }
    return done;
  }

  /** fuse_writepages: sends each run of dirty pages, and does not wait for the replies. */
  void startWriteBack() {
    for (long index : List.copyOf(pages.keySet())) {
      await(() -> !isDirty(index) || !isLocked(index));
      int count = 0;
      while (isDirty(index + count) && !isLocked(index + count)) {
        count++;
      }
      if (count > 0) {
        startWriteBack(index, count);
      }
    }
  }

  private boolean isDirty(long index) {
    return pages.containsKey(index) && pages.get(index).isDirty;
  }

  private void startWriteBack(long first, int count) {
    byte[] copy = new byte[count * PAGE];
    for (int i = 0; i < count; i++) {
      Page page = pages.get(first + i);
      System.arraycopy(page.bytes, 0, copy, i * PAGE, PAGE);
      page.isDirty = false;
      inWriteBack.add(first + i);
    }
    Descriptor file = mappedWriters.get(mappedWriters.size() - 1);
    file.retain();
    kernel.process.spawn(
        () -> {
          await(() -> !isTruncating);
          int inFile = (int) Math.min(copy.length, length - first * PAGE);
          try {
            if (inFile > 0) {
              kernel
                  .requests()
                  .writeBack(id, file.handle, first * PAGE, Arrays.copyOf(copy, inFile));
            }
          } catch (IOException e) {
            SplitChecker.requireNoWrongGroup(e);
            writeBackErrors++;
          }
          inWriteBack.removeIf(index -> index >= first && index < first + count);
          wakeWaiters();
          file.release();
        });
  }

  /** fuse_sync_writes, or since Linux 6.16 the wait for the pages themselves. */
  void awaitWriteBack() {
    await(inWriteBack::isEmpty);
  }

  int writeBackErrors() {
    return writeBackErrors;
  }
}
