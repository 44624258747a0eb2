package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.content.Contents;
import io.curvefs.client.content.FileContent;
import io.curvefs.client.content.ReadStream;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.jspecify.annotations.Nullable;

/** Open files and their handles: all handles of a file share its bytes. Thread-safe. */
final class OpenFiles {
  private final NamespaceClient namespace;
  private final Contents data;
  private final SeenVersions seen;
  private final long readAheadBytesMax;
  private final Handles<FileHandle> handles = new Handles<>();
  private volatile @Nullable OpenListener listener;

  @GuardedBy("this")
  private final Map<InodeId, Shared> files = new HashMap<>();

  private static final class Shared {
    final FileContent data;
    int handles;

    /** Of the last file that was opened with this id, see {@link Attributes#born}. */
    volatile int born;

    /** Shared by writes; who fills holes with zeros has it alone. */
    final ReadWriteLock writing = new ReentrantReadWriteLock();

    Shared(FileContent data) {
      this.data = data;
    }
  }

  @FunctionalInterface
  interface Work {
    void run() throws IOException;
  }

  /** One open(2). */
  static final class FileHandle {
    final FileContent data;
    final ReadStream stream;

    /** Data version that it was opened at. */
    final long version;

    private final Shared file;
    private final int born;

    private final AtomicBoolean used = new AtomicBoolean();
    private final AtomicBoolean read = new AtomicBoolean();

    /** The content's turn when this began to write; negative: it has not. */
    private final AtomicLong writesSince = new AtomicLong(-1);

    /** Since it was last closed; processes may have copies. */
    private final AtomicBoolean written = new AtomicBoolean();

    private long failuresReported;

    private FileHandle(Shared file, ReadStream stream, Attributes opened) {
      this.file = file;
      this.data = file.data;
      this.stream = stream;
      this.version = opened.dataVersion();
      this.born = opened.born();
      this.failuresReported = data.failures();
    }

    /** True once: for the first read. */
    boolean beginsToRead() {
      return !read.get() && read.compareAndSet(false, true);
    }

    /**
     * A failure of writing is reported once to each handle that was open then, as errseq_t of Linux
     * does.
     */
    synchronized void reportFailure() throws RefusedException {
      long failures = data.failures();
      if (failures > failuresReported) {
        failuresReported = failures;
        throw new RefusedException(
            Refusal.EIO, "writing inode " + data.inode() + " has failed: the log has the cause");
      }
    }

    /** Returns once everything is safe; a failure on the way counts as reported. */
    void flush() throws IOException {
      flush(data::flush);
    }

    void write(long offset, ByteBuffer src) throws IOException {
      if (writesSince.get() < 0) {
        writesSince.compareAndSet(-1, data.turn());
      }
      file.writing.readLock().lock();
      try {
        data.write(offset, src);
      } finally {
        file.writing.readLock().unlock();
      }
      written.set(true); // now: a copy may have been closed meanwhile
    }

    /** Does something while nobody else here writes to the file. */
    void alone(Work work) throws IOException {
      file.writing.writeLock().lock();
      try {
        work.run();
      } finally {
        file.writing.writeLock().unlock();
      }
    }

    /** The same for close(2), also of a copy that another process has. */
    void closing() throws IOException {
      if (written.getAndSet(false)) {
        flush(() -> data.closing(writesSince.get()));
      } else {
        flush();
      }
    }

    private void flush(Work flush) throws IOException {
      try {
        flush.run();
      } catch (IOException e) {
        synchronized (this) {
          failuresReported = data.failures();
        }
        throw e;
      }
      reportFailure();
    }
  }

  OpenFiles(NamespaceClient namespace, Contents data, SeenVersions seen, long readAheadBytesMax) {
    this.seen = seen;
    this.namespace = namespace;
    this.data = data;
    this.readAheadBytesMax = readAheadBytesMax;
  }

  void listen(OpenListener newListener) {
    listener = newListener;
  }

  /** A handle of a file that the metaserver knows to be open. */
  long add(NamespaceClient.Opened opened) {
    Shared shared;
    synchronized (this) {
      shared =
          files.computeIfAbsent(opened.attributes().id(), inode -> new Shared(data.open(inode)));
      shared.handles++;
      shared.born = Math.max(shared.born, opened.attributes().born());
    }
    FileContent file = shared.data;
    file.opened(opened);
    OpenListener told = listener;
    if (told != null) {
      told.opened(file.inode());
    }
    return handles.add(new FileHandle(shared, file.stream(readAheadBytesMax), opened.attributes()));
  }

  /**
   * @throws RefusedException ESTALE when its inode is another file since the metadata was put back
   *     from a copy
   */
  FileHandle get(long handle) throws RefusedException {
    FileHandle found = handles.get(handle);
    if (found.born != found.file.born) {
      throw new RefusedException(
          Refusal.ESTALE,
          "inode "
              + found.data.inode()
              + " is another file since the metadata was put back from a copy: open it anew");
    }
    return found;
  }

  /** As {@link #get}, for a request that shows that whoever opened the file has heard so. */
  FileHandle use(long handle) throws RefusedException {
    FileHandle open = get(handle);
    if (!open.used.get() && open.used.compareAndSet(false, true)) {
      seen.used(open.data.inode(), open.version);
    }
    return open;
  }

  /** The file's bytes, when it is open here, or has some that are not committed. */
  @Nullable FileContent find(InodeId inode) {
    return data.find(inode);
  }

  /** Returns once others can see what was written to a file here. */
  void drain(InodeId inode) throws IOException {
    FileContent file = find(inode);
    if (file != null) {
      file.drain();
    }
  }

  /** See {@link Contents#awaitSeen}. */
  void awaitSeen() throws IOException {
    data.awaitSeen();
  }

  /** Does something to a file's bytes, be it open or not. */
  <T> T withContent(InodeId inode, ContentWork<T> work) throws IOException {
    FileContent file = data.open(inode);
    try {
      return work.on(file);
    } finally {
      data.close(file);
    }
  }

  /** What is done to a file's bytes. */
  @FunctionalInterface
  interface ContentWork<T> {
    T on(FileContent file) throws IOException;
  }

  /** Whether files may have bytes that are not committed: open ones, or closed ones. */
  boolean mayHaveUncommitted() {
    return count() > 0 || data.backlog().staged().map(usage -> usage.blocks() > 0).orElse(false);
  }

  /** Files with bytes that nobody else can see yet. */
  int dirty() {
    List<Shared> open;
    synchronized (this) {
      open = List.copyOf(files.values());
    }
    return (int) open.stream().filter(shared -> shared.data.isDirty()).count();
  }

  /** Ends a handle. What the last one leaves unflushed is flushed. */
  void release(long handle) throws IOException {
    FileHandle released = handles.remove(handle);
    InodeId inode = released.data.inode();
    try {
      if (released.data.isDirty()) {
        released.flush();
      }
    } finally {
      boolean last = false;
      synchronized (this) {
        Shared shared = files.get(inode);
        if (shared != null && --shared.handles == 0) {
          files.remove(inode);
          data.close(shared.data);
          last = true;
        }
      }
      namespace.close(inode);
      OpenListener told = listener;
      if (last && told != null) {
        told.closed(inode);
      }
    }
  }

  int count() {
    return handles.size();
  }
}
