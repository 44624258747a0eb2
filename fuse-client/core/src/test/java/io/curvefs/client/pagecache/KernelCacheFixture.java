package io.curvefs.client.pagecache;

import io.curvefs.client.meta.Attributes;
import io.curvefs.runtime.time.Scheduler;

/** Drives a {@link PageCache} for tests in other packages. */
public final class KernelCacheFixture {
  private final PageCache cache;

  public KernelCacheFixture(int files) {
    cache = new PageCache(Kernel.NONE, Scheduler.SYSTEM, files);
  }

  /** Records a lookup, an open and a read. */
  public void read(Attributes file) {
    cache.versions().recordAttributes(file);
    CachedHandle handle = cache.open(file.id(), file, null);
    cache.opens().record(file);
    cache.versions().recordUse(handle);
    cache.release(handle);
  }

  public boolean keepsPages(Attributes file) {
    return cache.opens().record(file).pagesAreCurrent();
  }

  public void clear() {
    cache.versions().invalidateAll();
  }
}
