package io.curvefs.client.vfs;

import io.curvefs.client.file.FileWriters;
import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.id.InodeId;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The writable handles of one file that a program still has. The kernel's release is the evidence
 * that none has a handle any more, because descriptors are inherited and duplicated.
 *
 * <p>After the loss of a session, a handle also counts as given up while both the process that
 * opened it and the thread that last wrote through it are being killed. For example, a killed
 * {@code wget -c} is both. In <code>{ timeout 60 step; } >> job.log</code>, the kill of the step
 * leaves the shell that opened the log, so the log continues. Thread-safe.
 */
final class OpenWriters implements FileWriters {
  private final Map<Long, Handle> handles = new ConcurrentHashMap<>();
  private final Supplier<CallerThreads> threads;
  private final Function<InodeId, @Nullable String> paths;

  private static final class Handle {
    final FileHandleRecord saved;

    /** The thread that has last written through the handle; 0 if it is unknown. */
    volatile int writer;

    /** Whether the recorded opener is already the main thread of its process. */
    volatile boolean isOpenerResolved;

    Handle(FileHandleRecord saved) {
      this.saved = saved;
    }
  }

  OpenWriters(Supplier<CallerThreads> threads, Function<InodeId, @Nullable String> paths) {
    this.threads = threads;
    this.paths = paths;
  }

  void add(FileHandleRecord saved) {
    handles.put(saved.handle(), new Handle(saved));
  }

  void remove(long handle) {
    handles.remove(handle);
  }

  /**
   * Records the thread that writes through a handle. The opening thread may end before its process,
   * so the process takes its place. That lookup is needed only once a second thread uses the
   * handle, and most programs never pay for it.
   */
  void onWrite(long id, int thread) {
    Handle handle = handles.get(id);
    if (handle == null) {
      return;
    }
    if (!handle.isOpenerResolved && thread != handle.saved.opener()) {
      handle.isOpenerResolved = true;
      handle.saved.setOpener(threads.get().mainThreadOf(handle.saved.opener()));
    }
    handle.writer = thread;
  }

  @Override
  public boolean areDead(boolean hasLostSession) {
    return handles.isEmpty()
        || (hasLostSession && handles.values().stream().allMatch(this::isKilled));
  }

  private boolean isKilled(Handle handle) {
    return threads.get().isKilled(handle.writer) && threads.get().isKilled(handle.saved.opener());
  }

  @Override
  public String describe(InodeId file) {
    String path = paths.apply(file);
    return path == null ? FileWriters.super.describe(file) : path + " (inode " + file + ")";
  }
}
