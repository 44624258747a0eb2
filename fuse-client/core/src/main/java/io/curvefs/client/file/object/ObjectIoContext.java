package io.curvefs.client.file.object;

import io.curvefs.cache.BlockCache;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.state.MountState;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.PendingWrite;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;

/**
 * The dependencies shared by all open object-backed files of a mount.
 *
 * @param flushes runs flushes that no caller waits for, which may wait for {@code background}
 * @param background runs commits that no caller waits for. Its tasks never wait for a commit
 * @param servedEntries the size of all files' {@link ServedExtents}
 */
public record ObjectIoContext(
    NamespaceClient namespace,
    MetaClient meta,
    MountState state,
    ObjectStore objects,
    BlockCache cache,
    DirtyMemoryLimiter buffer,
    SliceIdGenerator sliceIds,
    String fileSystemUuid,
    WallClock clock,
    Scheduler scheduler,
    Executor flushes,
    Executor background,
    WholeFileCacher wholeFiles,
    TailMerger tails,
    SmallWritePolicy smallWrites,
    AtomicLong servedEntries,
    PageChecksums checksums) {
  public String key(SliceBlockId id) {
    return ObjectKeys.block(fileSystemUuid, id.slice(), id.index(), id.length());
  }

  /** Returns the writers of this mount's journals that may have a mark on a file by now. */
  List<Long> ownWriters(InodeId inode, List<PendingBlock> blocks) {
    Attributes known = namespace.lastCached(inode);
    return Stream.concat(
            blocks.stream().map(block -> block.position().writer()),
            Stream.ofNullable(known)
                .flatMap(file -> file.pending().stream())
                .map(PendingWrite::getWriter)
                .filter(meta.pendingWrites()::holds))
        .filter(writer -> writer != 0)
        .distinct()
        .toList();
  }

  /**
   * Uploads a block, and stores it in the shared cache at the same time. The future reports the
   * outcome of the upload alone, but completes only when both have finished with the content. The
   * shared cache is therefore written before the block is committed.
   */
  public CompletableFuture<Void> upload(SliceBlockId id, List<ByteBuffer> content) {
    List<ByteBuffer> views = content.stream().map(ByteBuffer::duplicate).toList();
    CompletableFuture<Void> put = objects.put(key(id), content);
    CompletableFuture<Void> both = new CompletableFuture<>();
    cache
        .share(id, views)
        .thenRun(
            () ->
                put.whenComplete(
                    (done, failure) -> {
                      if (failure == null) {
                        both.complete(null);
                      } else {
                        both.completeExceptionally(failure);
                      }
                    }));
    return both;
  }
}
