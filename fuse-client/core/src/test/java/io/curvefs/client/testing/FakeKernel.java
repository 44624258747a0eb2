package io.curvefs.client.testing;

import io.curvefs.client.pagecache.Kernel;
import io.curvefs.id.InodeId;
import java.util.function.Consumer;
import java.util.function.ObjLongConsumer;

/** A kernel without caches, whose reactions a test sets. */
public final class FakeKernel implements Kernel {
  public volatile boolean skipsOpens;
  public volatile boolean isLastPageBeingRead;
  public volatile Consumer<InodeId> onInvalidateAttributes = inode -> {};
  public volatile ObjLongConsumer<InodeId> onDropPages = (inode, from) -> {};
  public volatile ObjLongConsumer<InodeId> onRaiseLength = (inode, length) -> {};

  /** Null for a kernel that queues no mapped pages. */
  public volatile Runnable onSyncPages;

  @Override
  public boolean skipsOpens() {
    return skipsOpens;
  }

  @Override
  public boolean queuesMappedPages() {
    return onSyncPages != null;
  }

  @Override
  public void invalidateAttributes(long node) {
    onInvalidateAttributes.accept(new InodeId(node));
  }

  @Override
  public void dropPages(InodeId inode, long from, long to) {
    onDropPages.accept(inode, from);
  }

  @Override
  public void raiseLength(InodeId inode, long length) {
    onRaiseLength.accept(inode, length);
  }

  @Override
  public boolean tryRaiseLength(InodeId inode, long length) {
    if (!isLastPageBeingRead) {
      raiseLength(inode, length);
    }
    return !isLastPageBeingRead;
  }

  @Override
  public void syncPages(InodeId inode) {
    onSyncPages.run();
  }
}
