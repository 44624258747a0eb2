package io.curvefs.cache;

import java.io.IOException;

/**
 * No cache has a block that {@linkplain SliceBlockId#isCacheOnly must not be loaded from its
 * source}.
 */
public final class NotCachedException extends IOException {
  public NotCachedException(SliceBlockId id) {
    super("block " + id + " is not cached, and may not be loaded yet");
  }
}
