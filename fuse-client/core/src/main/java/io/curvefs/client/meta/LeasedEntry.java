package io.curvefs.client.meta;

/** A directory entry and its inode, as a listing found them in the cache. Thread-safe. */
public interface LeasedEntry {
  Attributes attributes();

  /**
   * Whether the name still leads to an inode with these attributes, under a lease that does not
   * expire within the given time. Searches no table. If the result is false, the cache may know
   * better.
   */
  boolean staysLeased(long nanos);
}
