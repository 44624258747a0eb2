package io.curvefs.cache.memcached;

import java.io.IOException;
import java.net.SocketTimeoutException;

/**
 * Thrown when a server does not respond, or violates the memcached protocol. The message names the
 * server.
 */
final class MemcachedUnavailableException extends IOException {
  private static final long serialVersionUID = 1;

  MemcachedUnavailableException(WeightedMemcachedAddress server, Throwable why) {
    super("memcached server " + server + ": " + describe(why), why);
  }

  MemcachedUnavailableException(WeightedMemcachedAddress server, String why) {
    super("memcached server " + server + ": " + why);
  }

  /** Whether the server was late, as opposed to refusing or breaking the connection. */
  boolean isTimeout() {
    return getCause() instanceof SocketTimeoutException;
  }

  private static String describe(Throwable why) {
    String message = why.getMessage();
    return message == null ? why.getClass().getSimpleName() : message;
  }
}
