package io.curvefs.client.pagecache;

import io.curvefs.client.file.FileAttributeView.AttributeSource;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.IoAction;
import io.curvefs.client.pagecache.KernelWrite.Written;
import io.curvefs.client.pagecache.RecentPageReads.RunningRead;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.LongAdder;

/** Serves the kernel's reads and writes so that they leave no wrong page cached. Thread-safe. */
public final class PageCacheIo {
  private final LongAdder writeBacks = new LongAdder();
  private final Kernel kernel;
  private final KernelActionExecutor executor;
  private final VersionTable versions;

  PageCacheIo(Kernel kernel, KernelActionExecutor executor, VersionTable versions) {
    this.kernel = kernel;
    this.executor = executor;
    this.versions = versions;
  }

  /**
   * Records a read into the page cache, after committing this mount's appends in its range. Once a
   * read is recorded, appends have to wait for it. The read therefore waits for those commits
   * first, including those of appends that arrive meanwhile. A reader such as {@code tail -f} thus
   * does not delay the program that is appending.
   */
  public void beforeRead(
      CachedHandle handle, FileIo data, long id, long offset, int bytes, AttributeSource committed)
      throws IOException {
    CachedFile file = handle.file();
    file.record(KernelFileState::onReadWaiting);
    try {
      boolean hasWaited = data.commitAppends(offset + bytes);
      while (hasWaited && offset < committed.get().length()) {
        hasWaited = data.commitAppends(offset + bytes);
      }
      file.record(state -> state.onRead(id, offset, bytes));
    } finally {
      file.record(KernelFileState::onReadWaitEnded);
    }
  }

  /** Runs a read into the page cache, and runs it again if it has overtaken a write. */
  public void read(CachedHandle handle, long offset, ByteBuffer dst, IoAction read)
      throws IOException {
    CachedFile file = handle.file();
    RunningRead running = new RunningRead(offset, dst.remaining());
    int start = dst.position();
    boolean lacksWrite;
    file.record(state -> state.onReadBegun(running));
    try {
      read.run();
    } finally {
      lacksWrite = file.withState(state -> state.onReadEnded(running));
    }
    if (lacksWrite) {
      dst.position(start);
      read.run();
    }
  }

  /**
   * Checks a read that has reached the end of the file. It fails if the kernel's length is greater,
   * because the kernel might then pad the data with zeros.
   */
  public void onShortRead(CachedHandle handle, long end) throws ErrorCodeException {
    if (handle.file().wouldPad(end)) {
      throw FileIo.dataDropped(handle.file().inode);
    }
    if (!executor.run(handle.file(), state -> state.onShortRead(end))) {
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  /**
   * Rejects a read-ahead that ends at least a page short of its request. It must be called before
   * the reply to every read into the page cache, with or without a handle.
   */
  public void beforeReadReply(ByteBuffer dst) throws ErrorCodeException {
    int page = kernel.pageBytes();
    if (dst.limit() > page && dst.remaining() >= page) {
      // The kernel is reading ahead in a file that has shrunk. Given several short replies, it
      // would take the length from the first and pad the others with zeros. After an error it reads
      // one page at a time instead, which is safe.
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
  }

  /** Serves a write through the page cache, and drops the file's pages if they may now be wrong. */
  public Written writeBuffered(KernelWrite write, ByteBuffer src, boolean isResent)
      throws IOException {
    CachedFile file = write.handle().file();
    file.record(state -> state.onBufferedWrite(write.offset() + write.bytes()));
    try {
      if (write.appends()) {
        file.record(state -> state.onBufferedAppend(write.offset()));
      } else {
        file.runningWrite.begin(write.offset(), src);
      }
      Written written = write(write);
      executor.run(file, state -> state.onBufferedWriteStored(write, written.at(), isResent));
      return written;
    } finally {
      file.runningWrite.end();
      file.record(KernelFileState::onBufferedWriteEnded);
    }
  }

  /** Stores the pages of a mapping, which it may change first; see {@link RunningWrite}. */
  public void writeBack(CachedHandle handle, long offset, ByteBuffer pages, IoAction store)
      throws IOException {
    handle.file().record(KernelFileState::onWriteBack);
    handle.file().runningWrite.writeBack(offset, pages, store);
    writeBacks.increment();
  }

  /** Returns how often {@link #writeBack} has stored pages. */
  public long writeBacks() {
    return writeBacks.sum();
  }

  /** Records an append that the kernel may cache at this offset, before its commit places it. */
  public void beforeShownAppend(CachedHandle handle, long offset) {
    handle.file().record(state -> state.onShownAppend(offset));
  }

  /** Serves a write to a direct handle; see {@link CachedFile#beginDirectWrite}. */
  public Written writeDirect(KernelWrite write, long actualLength) throws IOException {
    return writeDirect(write, actualLength, false);
  }

  /** Like {@link #writeDirect(KernelWrite, long)}, for an append that the next one may continue. */
  public Written writeDirect(KernelWrite write, long actualLength, boolean mayContinue)
      throws IOException {
    CachedFile file = write.handle().file();
    Written written = new Written(write.offset(), 0);
    file.beginDirectWrite(write, actualLength);
    try {
      written = write(write);
    } finally {
      endDirectWrite(file, Math.min(write.offset(), written.at()), mayContinue);
    }
    long end = write.offset() + written.bytes();
    file.record(state -> state.onDirectWriteReply(end, write.appends()));
    return written;
  }

  private void endDirectWrite(CachedFile file, long offset, boolean mayContinue) {
    try {
      executor.run(file, state -> state.onDirectWriteStored(offset, mayContinue));
    } finally {
      file.endDirectWrite();
    }
  }

  /**
   * Serves a write without dropping any pages. That suffices for O_DIRECT, for which the kernel
   * drops them itself.
   */
  public Written write(KernelWrite write) throws IOException {
    CachedFile file = write.handle().file();
    Written written = write.store().run();
    long kernelEnd = write.offset() + written.bytes();
    file.record(state -> state.onWritten(kernelEnd));
    if (written.at() > write.offset()) {
      versions.doubtLength(file.inode); // the kernel adds the bytes to its own, shorter length
    }
    if (write.appends()) {
      file.onAppended(write.handle(), kernelEnd, written.at() + written.bytes());
    }
    return written;
  }
}
