package io.curvefs.cache;

/** The unit of caching and eviction on disk: a block or a whole file. */
public sealed interface DiskCacheEntryId permits SliceBlockId, FileContentVersionId {
  long bytes();

  /** Returns the file through which it is being read or written; 0 if that is unknown. */
  long inode();

  /** Returns an equal id that retains no other object, for indexes with millions of entries. */
  default DiskCacheEntryId asKey() {
    return this;
  }
}
