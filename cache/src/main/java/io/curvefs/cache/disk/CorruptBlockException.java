package io.curvefs.cache.disk;

import java.io.IOException;

/** Thrown when a cache file does not contain the block that it is named after. */
final class CorruptBlockException extends IOException {
  CorruptBlockException(String message) {
    super(message);
  }
}
