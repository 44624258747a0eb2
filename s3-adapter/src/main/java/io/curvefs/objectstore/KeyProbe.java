package io.curvefs.objectstore;

import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;

/**
 * Asks a store what a pair of keys may do. Blocks for a few seconds at most. Thread-safe, and a
 * call can be repeated. The result is false only if the store has denied the request or lacks the
 * bucket; any other failure leaves the question open, and is thrown.
 */
public interface KeyProbe {
  /** Returns whether the keys in the configuration may read an object. */
  boolean canRead(ObjectStoreConfig store, String key) throws IOException;

  /**
   * Returns whether the keys in the configuration may upload or delete below a prefix. An accepted
   * test object stays there if the keys may not delete it.
   */
  boolean canWrite(ObjectStoreConfig store, String prefix) throws IOException;
}
