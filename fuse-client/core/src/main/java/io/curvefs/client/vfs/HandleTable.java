package io.curvefs.client.vfs;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Maps numeric handles to open files or directories. Thread-safe.
 *
 * @param <T> the type of the open objects
 */
final class HandleTable<T> {
  /** Each worker has its own range, so that a resent release cannot hit a newer handle. */
  private static final int GENERATION_SHIFT = 44;

  private final Map<Long, T> open = new ConcurrentHashMap<>();
  private final MountState state;
  private final AtomicLong last;

  HandleTable(MountState state) {
    this.state = state;
    this.last = new AtomicLong(state.generation() << GENERATION_SHIFT);
  }

  /** Returns an unused handle that the kernel will not see. */
  long nextInternal() {
    return last.incrementAndGet();
  }

  /** Returns an unused handle for the reply to the current request. */
  long nextForReply() {
    long handle = nextInternal();
    state.currentRequest().note(RecordKind.NEW_HANDLE, handle);
    return handle;
  }

  void put(long handle, T value) {
    open.put(handle, value);
  }

  /** Adds a handle of an earlier worker. */
  void inherit(long handle, T value) {
    last.accumulateAndGet(handle, Math::max);
    put(handle, value);
  }

  boolean contains(long handle) {
    return open.containsKey(handle);
  }

  T get(long handle) throws ErrorCodeException {
    T value = open.get(handle);
    if (value == null) {
      throw new ErrorCodeException(ErrorCode.EBADF);
    }
    return value;
  }

  T remove(long handle) throws ErrorCodeException {
    T value = open.remove(handle);
    if (value == null) {
      throw new ErrorCodeException(ErrorCode.EBADF);
    }
    return value;
  }

  /** Returns a live view of the open objects. */
  Collection<T> values() {
    return open.values();
  }

  int size() {
    return open.size();
  }
}
