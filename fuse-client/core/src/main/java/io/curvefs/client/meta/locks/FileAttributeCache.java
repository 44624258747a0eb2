package io.curvefs.client.meta.locks;

import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/** The cached attributes of files, which taking a lock brings up to date. Thread-safe. */
public interface FileAttributeCache {
  /** Returns a file's attributes, from the cache if possible. */
  Attributes attributes(InodeId file) throws ErrorCodeException;

  /** Returns the cached attributes, or null unless a lease guarantees that they are current. */
  @Nullable Attributes leasedAttributes(InodeId file);

  /** Fetches a file's attributes and caches them. */
  Attributes freshAttributes(InodeId file) throws ErrorCodeException;

  /** Caches attributes unless their version is cached already, which then keeps its lease. */
  void cacheIfNewer(Attributes file);
}
