package io.curvefs.admin.inspect;

import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Lists a file system's blocks in any order, from many directories at a time. */
public final class BucketBlockLister {
  public static final int PAGE = 1000;

  private static final int DIRECTORIES = 256;
  private static final int DIRECTORIES_AHEAD = 16;

  private record PendingPage(String prefix, CompletableFuture<ObjectListPage> page) {}

  private BucketBlockLister() {}

  /** Passes all objects to the calling thread, page by page. */
  public static void forEachPage(
      Scheduler scheduler,
      ObjectStore store,
      String fsUuid,
      TaskProgressListener progress,
      OrderedTasks.ResultConsumer<List<ObjectListPage.ListedObject>> pages)
      throws IOException {
    Deque<String> prefixes = prefixes(store, ObjectKeys.data(fsUuid));
    Deque<PendingPage> inFlight = new ArrayDeque<>();
    try (WorkerPool threads = WorkerPool.forBucket(scheduler, DIRECTORIES_AHEAD)) {
      while (!prefixes.isEmpty() || !inFlight.isEmpty()) {
        while (!prefixes.isEmpty() && inFlight.size() < DIRECTORIES_AHEAD) {
          inFlight.add(requestPage(threads, store, prefixes.remove(), null));
        }
        PendingPage first = inFlight.remove();
        ObjectListPage page = threads.await(first.page);
        if (page.more()) {
          inFlight.add(requestPage(threads, store, first.prefix, page.next()));
        }
        pages.accept(page.objects());
        progress.show(
            "listing the bucket", DIRECTORIES - prefixes.size() - inFlight.size(), DIRECTORIES);
      }
    }
  }

  /** Parses a key; empty if this file system could not have written it. */
  public static Optional<DataObjectKey> block(String fsUuid, String key) {
    return ObjectKeys.parseBlock(key)
        .filter(
            block ->
                block.fsUuid().equals(fsUuid)
                    && block.sliceId() != 0
                    && block.blockIndex() < ChunkLayout.CHUNK_BYTES / ChunkLayout.BLOCK_BYTES
                    && block.blockLength() <= ChunkLayout.BLOCK_BYTES);
  }

  private static Deque<String> prefixes(ObjectStore store, String data) throws IOException {
    Deque<String> prefixes = new ArrayDeque<>();
    // Objects are spread evenly: if the first prefix has few, one or two pages hold all of them.
    if (store.list(data + "00/", null, PAGE / DIRECTORIES).more()) {
      for (int directory = 0; directory < DIRECTORIES; directory++) {
        prefixes.add(data + "%02x/".formatted(directory));
      }
    } else {
      prefixes.add(data);
    }
    return prefixes;
  }

  private static PendingPage requestPage(
      WorkerPool threads, ObjectStore store, String prefix, @Nullable String after) {
    return new PendingPage(prefix, threads.submit(() -> store.list(prefix, after, PAGE)));
  }
}
