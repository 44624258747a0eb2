package io.curvefs.cache.memcached;

import java.io.IOException;

/**
 * Signals a miss: a server lacks some of the requested parts. Thrown often, so it has no stack
 * trace.
 */
final class MemcachedPartMissException extends IOException {
  private static final long serialVersionUID = 1;

  MemcachedPartMissException(String message) {
    super(message);
  }

  @Override
  public Throwable fillInStackTrace() {
    return this;
  }
}
