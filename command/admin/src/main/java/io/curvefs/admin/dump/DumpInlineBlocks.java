package io.curvefs.admin.dump;

import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.UnownedBucketMarker;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.QueuedUpload;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.InlineBlocks;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

/**
 * The inline blocks of a view. A backup contains them, but a dump has no file data, so they must
 * reach the bucket.
 *
 * <p>A metaserver drops an inline block only after uploading it, or once its file no longer
 * references it, which is final. After the backlog has drained, each block that is still referenced
 * is therefore in the bucket. The others are uploaded from the view, so a dump of a file system
 * that does not change needs no access to the bucket.
 */
public final class DumpInlineBlocks {
  private static final int THREADS = 64;

  private DumpInlineBlocks() {}

  /** Returns when each inline block that the view references has been uploaded. */
  public static void upload(DumpSnapshotRowStore view, UncachedMetadataReader live)
      throws IOException {
    if (live.fileSystem().hasSmallWrites()) {
      upload(view, live, location(live.fileSystem()));
    }
  }

  static void upload(DumpSnapshotRowStore view, UncachedMetadataReader live, S3Location bucket)
      throws IOException {
    live.awaitUploads();
    FileSystem fileSystem = live.fileSystem();
    InlineBlockRows blocks = view.inlineBlocks();
    try (ObjectStore store = S3ObjectStore.open(bucket, S3ConnectionLimits.DEFAULTS);
        WorkerPool threads = WorkerPool.forBucket(Scheduler.SYSTEM, THREADS);
        ProgressLine progress = new ProgressLine()) {
      long[] done = {0};
      OrderedTasks<QueuedUpload> uploads =
          new OrderedTasks<>(
              threads, one -> progress.showTask("checking small writes", ++done[0], 0));
      view.forEach(
          RowKeys.uploadQueue(fileSystem.getId()),
          row -> {
            QueuedUpload queued = row.parse(QueuedUpload.parser());
            InlineBlock block = blocks.block(queued.getInode(), queued.getSlice());
            if (block != null && blocks.isReferenced(queued)) {
              uploads.add(
                  () -> {
                    if (!isReferenced(queued, live)) {
                      put(store, fileSystem, block);
                    }
                    return queued;
                  });
            }
          });
      uploads.finish();
    }
  }

  /** Makes the intact inline blocks of a backup count as present. */
  static void markSupplied(
      DumpSnapshotRowStore rows, FileSystem fileSystem, DumpObjectReferences objects)
      throws IOException {
    rows.forEach(
        RowKeys.inlineBlocks(fileSystem.getId()),
        row -> {
          InlineBlock block = row.parse(InlineBlock.parser());
          if (InlineBlocks.isIntact(block)) {
            objects.markSupplied(keyOf(fileSystem, block));
          }
        });
  }

  static DataObjectKey keyOf(FileSystem fileSystem, InlineBlock block) {
    return new DataObjectKey(fileSystem.getUuid(), block.getSlice(), 0, block.getData().size());
  }

  private static S3Location location(FileSystem fileSystem) {
    ObjectStoreConfig config = fileSystem.getObjectStore();
    UnownedBucketMarker unowned = UnownedBucketMarker.of(fileSystem);
    return S3Location.of(
        unowned == null ? config : config.toBuilder().setBucket(unowned.bucket()).build());
  }

  private static boolean isReferenced(QueuedUpload queued, UncachedMetadataReader live)
      throws IOException {
    return live.chunks(new InodeId(queued.getInode()), queued.getChunk(), 1).stream()
        .flatMap(chunk -> chunk.getChunk().getExtentsList().stream())
        .anyMatch(extent -> extent.getSlice() == queued.getSlice());
  }

  private static void put(ObjectStore store, FileSystem fileSystem, InlineBlock block)
      throws IOException {
    if (!InlineBlocks.isIntact(block)) {
      throw new IOException("a small write in the metaservers is corrupt: dump again");
    }
    String key = ObjectKeys.block(keyOf(fileSystem, block));
    try {
      store.putAndWait(key, List.of(ByteBuffer.wrap(block.getData().toByteArray())));
    } catch (ObjectStoreException e) {
      throw new IOException(
          ("cannot upload a small write that was replaced during the dump; dump on a host that can"
                  + " write to the bucket, or while no files change: %s")
              .formatted(e.getMessage()),
          e);
    }
  }
}
