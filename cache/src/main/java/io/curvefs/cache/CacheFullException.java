package io.curvefs.cache;

import java.io.IOException;

/**
 * Thrown when a tier cannot make space for a block, even by evicting others. The message gives the
 * reason.
 */
public final class CacheFullException extends IOException {
  private static final long serialVersionUID = 1;

  public CacheFullException(String message) {
    super(message);
  }
}
