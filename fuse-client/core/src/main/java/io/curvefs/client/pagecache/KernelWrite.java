package io.curvefs.client.pagecache;

import java.io.IOException;

/**
 * A write request, at the offset that the kernel assumes.
 *
 * @param id increases in the order in which the kernel sends requests
 */
public record KernelWrite(
    CachedHandle handle, long id, long offset, int bytes, boolean appends, Store store) {
  /** The result of a write: the offset at which the data was stored, and the number of bytes. */
  public record Written(long at, int bytes) {}

  /** Writes the data to the file. Called at most once. */
  @FunctionalInterface
  public interface Store {
    Written run() throws IOException;
  }
}
