package io.curvefs.client.vfs;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Maps numeric handles to open files or directories. Thread-safe.
 *
 * @param <T> the type of the open objects
 */
final class HandleTable<T> {
  private final Map<Long, T> open = new ConcurrentHashMap<>();
  private final AtomicLong last = new AtomicLong();

  long add(T value) {
    long handle = last.incrementAndGet();
    open.put(handle, value);
    return handle;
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

  int size() {
    return open.size();
  }
}
