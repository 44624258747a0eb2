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
 * <p>After the loss of a session, a handle also counts as given up while its owner is being killed,
 * along with the thread that last wrote through it, as with a killed {@code wget -c}. Its owners
 * are the thread that opened it and the one that first wrote through it. One of them must be being
 * killed, and neither may be running. For example, when {@code timeout} kills a step of a script,
 * the script's log continues, even if a launcher that has exited opened the log, and {@code date}
 * wrote its first line. Thread-safe.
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
    int opener = handle.saved.opener();
    int first = handle.saved.firstWriter();
    return callers.isKilled(handle.writer)
        && (callers.isKilled(opener) || callers.isKilled(first))
        && !callers.isRunning(opener)
        && !callers.isRunning(first);
  }

  @Override
  public String describe(InodeId file) {
    String path = paths.apply(file);
    return path == null ? FileWriters.super.describe(file) : path + " (inode " + file + ")";
  }
}
