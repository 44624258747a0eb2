package io.curvefs.cache.page;

import java.io.IOException;

/**
 * Thrown when the memory budget is exhausted and not enough pages were freed before the caller's
 * timeout.
 */
public final class PagesExhaustedException extends IOException {
  PagesExhaustedException(String message) {
    super(message);
  }
}
