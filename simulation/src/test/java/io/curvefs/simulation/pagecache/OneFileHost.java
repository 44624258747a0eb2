package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.CellFile.CELL;
import static io.curvefs.simulation.pagecache.CellFile.ID;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Queue;
import java.util.function.BiConsumer;

/** The programs of a host that use one file, and the checks of what its kernel shows them. */
final class OneFileHost {
  /** The length of a new file, and the one that truncations leave. */
  private static final int SHORT_CELLS = 2;

  private final CellFile file = new CellFile(SHORT_CELLS);
  private final SimulatedKernel kernel;
  private final List<Reader> readers = new ArrayList<>();

  /** The version at the start of each write or truncate that has not returned, oldest first. */
  private final Queue<Integer> unfinishedChanges = new ArrayDeque<>();

  private Descriptor appender;
  private boolean isTruncating;
  private int writers;
  private int writerOpens;

  /** The newest version that a finished open or truncate of this host has seen. */
  private int seenVersion;

  private int checkedCells;

  /** What a program here or another host does. An event runs in a thread of its own. */
  enum Event {
    /** Opens the file for a new reader, by a cached name. */
    OPEN,
    /** The newest reader sends the whole file. */
    READ,
    /** The oldest reader reads the last cell that the kernel knows of. */
    READ_END,
    STAT,
    LIST,
    /** Opens the file, extends it by a page through the page cache, and closes it. */
    WRITE,
    /** Appends a cell through a direct descriptor, which stays open. */
    APPEND,
    TRUNCATE,
    REMOTE_APPEND,
    REMOTE_TRUNCATE,
    /** Brief waits end, and the kernel's attributes expire. */
    TIMEOUT
  }

  /** The states from which sequences start. In all but the last, a reader has the file open. */
  enum Start {
    /** The kernel has the only page, which is padded. */
    SHORT,
    /** The kernel has both pages, and the second is padded. */
    LONG,
    /** An appender has written, and no page is cached. */
    LOG,
    /** A stat has raised the length while an append was on its way, which has landed after it. */
    MOVED_APPEND,
    /** A new worker has served an append, but does not know the kernel's length. */
    INHERITED_LOG,
    /** Like {@link #LONG}, after the reader has closed the file. */
    CLOSED
  }

  /**
   * @param version the version that was acknowledged at the start of the open
   * @param paddedSince the version after which truncations may show this reader zeros
   */
  private record Reader(Descriptor descriptor, int version, int paddedSince) {}

  @FunctionalInterface
  private interface Read {
    byte[] run() throws IOException;
  }

  OneFileHost(SimulatedProcess process, boolean isOld, BiConsumer<Delay, String> delays) {
    kernel =
        new SimulatedKernel(
            process,
            isOld,
            created -> new OneFileMount(created, file, delays),
            where -> delays.accept(where, "the file"));
  }

  private OneFileMount mount() {
    return (OneFileMount) kernel.requests();
  }

  private KernelInode inode() {
    return kernel.inode(ID);
  }

  void prepare(Start start) throws IOException {
    if (start == Start.LONG || start == Start.CLOSED) {
      run(Event.REMOTE_APPEND);
    }
    open();
    switch (start) {
      case SHORT, LONG -> run(Event.READ);
      case CLOSED -> {
        run(Event.READ);
        mount().release(readers.remove(0).descriptor.handle);
      }
      case LOG -> append();
      case MOVED_APPEND -> {
        appender = openWriter(Flags.O_WRONLY_APPEND);
        long offset = inode().length();
        run(Event.REMOTE_APPEND);
        run(Event.STAT);
        mount().write(ID, appender, offset, localCells(1));
        inode().onWritten(offset + CELL);
      }
      case INHERITED_LOG -> {
        appender = openWriter(Flags.O_WRONLY_APPEND);
        mount().restart();
        append();
      }
    }
  }

  void run(Event event) throws IOException {
    if (readers.isEmpty() && (event == Event.READ || event == Event.READ_END)) {
      return;
    }
    switch (event) {
      case OPEN -> open();
      case READ -> {
        Reader newest = readers.get(readers.size() - 1);
        read(newest, 0, 64, () -> newest.descriptor.sendfile(0, 64 * CELL));
      }
      case READ_END -> {
        Reader oldest = readers.get(0);
        int cell = (int) (inode().length() / CELL) - 1;
        read(oldest, cell, 1, () -> oldest.descriptor.pread((long) cell * CELL, CELL));
      }
      case STAT -> kernel.fetchAttributes(ID, () -> mount().getattr(ID));
      case LIST -> list();
      case WRITE -> write();
      case APPEND -> append();
      case TRUNCATE -> truncate();
      case REMOTE_APPEND -> appendElsewhere();
      case REMOTE_TRUNCATE -> file.truncate(SHORT_CELLS);
      case TIMEOUT -> {} // the caller moves the clock
    }
  }

  private void open() throws IOException {
    int version = unfinishedChanges.isEmpty() ? file.version() : unfinishedChanges.element();
    int closedWriters = writerOpens - writers;
    Descriptor descriptor = kernel.open(ID, Flags.O_RDONLY, true);
    // docs/semantics.md: beside a writer, a new reader can get zeros after an earlier truncation.
    readers.add(new Reader(descriptor, version, writerOpens > closedWriters ? 0 : version));
    seenVersion = Math.max(seenVersion, version);
    boolean isAlone = readers.size() == 1 && writerOpens == closedWriters && !descriptor.isDirect;
    if (isAlone && inode().length() > (long) file.mostCellsSince(version) * CELL) {
      throw violation(readers.get(0), "a length that any overlap with its short read would pad");
    }
  }

  private void list() throws IOException {
    long requestVersion = kernel.attributeVersion();
    long length = mount().list();
    if (length >= 0) {
      inode().applyReply(length, requestVersion);
    }
  }

  private Descriptor openWriter(Flags flags) throws IOException {
    writers++;
    writerOpens++;
    return kernel.open(ID, flags, true);
  }

  private void write() throws IOException {
    try (Descriptor writer = openWriter(Flags.O_RDWR)) {
      pwrite(writer, 4);
    }
    writers--;
  }

  private void append() throws IOException {
    if (appender == null) {
      appender = openWriter(Flags.O_WRONLY_APPEND);
    }
    pwrite(appender, 1);
  }

  private void pwrite(Descriptor writer, int cells) throws IOException {
    unfinishedChanges.add(file.version());
    writer.pwrite(inode().length(), localCells(cells));
    unfinishedChanges.remove();
  }

  private static byte[] localCells(int count) {
    byte[] bytes = new byte[count * CELL];
    Arrays.fill(bytes, CellFile.LOCAL);
    return bytes;
  }

  /** Linux applies the length in a truncate's reply even if it is outdated; see caches.md. */
  private void appendElsewhere() {
    if (!isTruncating) {
      file.appendElsewhere(4);
    }
  }

  private void truncate() throws IOException {
    unfinishedChanges.add(file.version());
    inode().lock.acquireUninterruptibly();
    int version = file.version() + 1;
    isTruncating = true;
    inode().truncate(SHORT_CELLS * CELL);
    isTruncating = false;
    inode().lock.release();
    unfinishedChanges.remove();
    seenVersion = Math.max(seenVersion, version);
  }

  private void read(Reader reader, int first, int cells, Read read) throws IOException {
    byte[] bytes;
    try {
      bytes = read.run();
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.EINTR && appender != null && file.isCutSince(0, SHORT_CELLS)) {
        return; // the mount is lowering an appender's length
      }
      throw e;
    }
    for (int i = 0; i < bytes.length / CELL; i++) {
      checkCell(reader, first + i, bytes[i * CELL]);
    }
    if (bytes.length < cells * CELL) {
      checkEnd(reader, first + bytes.length / CELL);
    }
  }

  /** Checks what each reader would get from the kernel's cache at this moment. */
  void checkCache() {
    int cells = (int) (inode().length() / CELL);
    for (Reader reader : readers) {
      if (!reader.descriptor.isDirect) {
        checkEnd(reader, cells);
        for (int cell = 0; cell < cells; cell++) {
          int value = inode().cachedByte((long) cell * CELL);
          if (value >= 0) {
            checkCell(reader, cell, value);
          }
        }
      }
    }
    boolean isRaised = cells > checkedCells && !mount().hasWrittenTo(inode().length());
    // The timing assumptions allow a notification that is over a second late to undo a truncate.
    if (isRaised && cells > file.mostCellsSince(seenVersion) && mount().timeouts() == 0) {
      throw new AssertionError("a truncate is undone: the kernel is back at " + cells + " cells");
    }
    checkedCells = cells;
  }

  private void checkEnd(Reader reader, int cells) {
    if (cells < file.fewestCellsSince(reader.version)) {
      throw violation(reader, "a stale length of " + cells + " cells");
    }
  }

  private void checkCell(Reader reader, int cell, int value) {
    boolean isRight =
        value == CellFile.LOCAL
            || file.hasHadSince(reader.version, cell, value)
            || (value == 0 && file.isCutSince(reader.paddedSince, cell));
    if (!isRight) {
      throw violation(reader, (value == 0 ? "zeros" : "old data") + " in cell " + cell);
    }
  }

  private AssertionError violation(Reader reader, String what) {
    return new AssertionError("reader " + (readers.indexOf(reader) + 1) + " gets " + what);
  }
}
