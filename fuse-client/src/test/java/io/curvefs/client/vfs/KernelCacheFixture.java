package io.curvefs.client.vfs;

import io.curvefs.client.meta.Attributes;

/** Drives a {@link KernelCacheTracker} for tests in other packages. */
public final class KernelCacheFixture {
  private final KernelCacheTracker tracker;

  public KernelCacheFixture(int files) {
    tracker = new KernelCacheTracker(files);
  }

  /** Records a lookup, an open and a read. */
  public void read(Attributes file) {
    tracker.recordAttributes(file);
    tracker.recordOpen(file);
    tracker.recordFirstUse(file.id(), file.dataVersion());
  }

  public boolean keepsPages(Attributes file) {
    return tracker.recordOpen(file).pagesAreCurrent();
  }

  public void clear() {
    tracker.invalidateAll();
  }
}
