package io.curvefs.admin.inspect;

import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Lists a file system's blocks: all at once in any order, or in key order in batches that fit in
 * memory. Comparing batches with the metadata takes one full metadata scan per batch. Not
 * thread-safe.
 */
public final class BucketBatchLister {
  /** Leaves room for growing the arrays, and for the rest of the command. */
  private static final int HEAP_BYTES_PER_OBJECT = 96;

  /** Keeps the hash table of {@link ListedObjects} within the size limit of an array. */
  private static final int CAPACITY_MAX = 1 << 29;

  public static final int PAGE = 1000;

  private static final int DIRECTORIES = 256;
  private static final int DIRECTORIES_AHEAD = 16;

  private final ObjectStore store;
  private final String fsUuid;
  private final WorkerPool threads;
  private final int objectsMax;
  private final TaskProgressListener progress;
  private final Deque<String> prefixes = new ArrayDeque<>();
  private final Deque<PendingPage> inFlight = new ArrayDeque<>();
  private String lastKey = "";
  private long foreign;

  private record PendingPage(String prefix, CompletableFuture<ObjectListPage> page) {}

  /**
   * Prepares the listing.
   *
   * @param objectsMax a batch ends with the page that reaches this many objects
   */
  public BucketBatchLister(
      ObjectStore store,
      String fsUuid,
      WorkerPool threads,
      int objectsMax,
      TaskProgressListener progress)
      throws IOException {
    this.store = store;
    this.fsUuid = fsUuid;
    this.threads = threads;
    this.objectsMax = objectsMax;
    this.progress = progress;
    String data = ObjectKeys.data(fsUuid);
    // Objects are spread evenly: if the first prefix has few, one or two pages hold all of them.
    if (store.list(data + "00/", null, PAGE / DIRECTORIES).more()) {
      for (int directory = 0; directory < DIRECTORIES; directory++) {
        prefixes.add(data + "%02x/".formatted(directory));
      }
    } else {
      prefixes.add(data);
    }
  }

  /** Returns the batch size for a heap. Its last page still fits without doubling the arrays. */
  public static int objectsMax(long heapBytes) {
    return (int) Math.min(CAPACITY_MAX, Long.highestOneBit(heapBytes / HEAP_BYTES_PER_OBJECT))
        - PAGE;
  }

  public boolean hasNext() {
    return !prefixes.isEmpty() || !inFlight.isEmpty();
  }

  public String lastKey() {
    return lastKey;
  }

  /** Returns the number of objects seen whose keys are not block keys. */
  public long foreign() {
    return foreign;
  }

  /**
   * Lists the next batch.
   *
   * @param first gives the initial mark of each object
   */
  public <M extends Enum<M>> ListedObjects<M> next(
      Class<M> marks, Function<ObjectListPage.ListedObject, M> first) throws IOException {
    ListedObjects<M> run = new ListedObjects<>(fsUuid, marks);
    while (hasNext() && run.size() < objectsMax) {
      for (ObjectListPage.ListedObject item : nextPage(true)) {
        lastKey = item.key();
        Optional<DataObjectKey> block = block(fsUuid, item.key());
        if (block.isPresent()) {
          run.add(block.get(), item.bytes(), first.apply(item));
        } else {
          foreign++;
        }
      }
      progress.show(
          "listing the bucket", DIRECTORIES - prefixes.size() - inFlight.size(), DIRECTORIES);
    }
    return run;
  }

  /** Passes all objects to the calling thread, page by page, from many directories at a time. */
  public static void forEachPage(
      Scheduler scheduler,
      ObjectStore store,
      String fsUuid,
      OrderedTasks.ResultConsumer<List<ObjectListPage.ListedObject>> pages)
      throws IOException {
    try (WorkerPool threads = WorkerPool.forBucket(scheduler, DIRECTORIES_AHEAD)) {
      BucketBatchLister lister =
          new BucketBatchLister(store, fsUuid, threads, PAGE, TaskProgressListener.NONE);
      while (lister.hasNext()) {
        pages.accept(lister.nextPage(false));
      }
    }
  }

  /** Parses a key; empty if this file system could not have written it. */
  static Optional<DataObjectKey> block(String fsUuid, String key) {
    return ObjectKeys.parseBlock(key)
        .filter(block -> block.fsUuid().equals(fsUuid) && ListedObjects.isPossible(block));
  }

  private List<ObjectListPage.ListedObject> nextPage(boolean inKeyOrder) throws IOException {
    while (!prefixes.isEmpty() && inFlight.size() < DIRECTORIES_AHEAD) {
      inFlight.add(requestPage(prefixes.remove(), null));
    }
    PendingPage first = inFlight.remove();
    ObjectListPage page = threads.await(first.page);
    if (page.more()) {
      PendingPage next = requestPage(first.prefix, page.next());
      if (inKeyOrder) {
        inFlight.addFirst(next);
      } else {
        inFlight.addLast(next);
      }
    }
    return page.objects();
  }

  private PendingPage requestPage(String prefix, @Nullable String after) {
    return new PendingPage(prefix, threads.submit(() -> store.list(prefix, after, PAGE)));
  }
}
