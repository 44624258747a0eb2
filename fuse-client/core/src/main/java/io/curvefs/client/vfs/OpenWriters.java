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
 * <p>After the loss of a session, a handle also counts as given up while the thread that last wrote
 * through it is being killed, as with a killed {@code wget -c}. That does not apply while the
 * thread that opened the handle, or the one that first wrote through it, is still running. For
 * example, when {@code timeout} kills a step of a script, the script's log continues, even if the
 * launcher that opened the log has exited. Thread-safe.
 */
final class OpenWriters implements FileWriters {
  private final Map<Long, Handle> handles = new ConcurrentHashMap<>();
  private final Supplier<CallerThreads> threads;
  private final Function<InodeId, @Nullable String> paths;

  private static final class Handle {
    final FileHandleRecord saved;

    /** The thread that has last written through the handle; 0 if it is unknown. */
    volatile int writer;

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

  /** Records the thread that writes through a handle. */
  void onWrite(long id, int thread) {
    Handle handle = handles.get(id);
    if (handle != null) {
      if (handle.writer == 0 && handle.saved.firstWriter() == 0) {
        handle.saved.setFirstWriter(thread);
      }
      handle.writer = thread;
    }
  }

  @Override
  public boolean areDead(boolean hasLostSession) {
    return handles.isEmpty()
        || (hasLostSession && handles.values().stream().allMatch(this::isKilled));
  }

  private boolean isKilled(Handle handle) {
    CallerThreads callers = threads.get();
    return callers.isKilled(handle.writer)
        && !callers.isRunning(handle.saved.opener())
        && !callers.isRunning(handle.saved.firstWriter());
  }

  @Override
  public String describe(InodeId file) {
    String path = paths.apply(file);
    return path == null ? FileWriters.super.describe(file) : path + " (inode " + file + ")";
  }
}
