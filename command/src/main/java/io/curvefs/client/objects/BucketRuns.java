package io.curvefs.client.objects;

import io.curvefs.client.inspect.WorkProgress;
import io.curvefs.objectstore.BlockKey;
import io.curvefs.objectstore.ListPage;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Future;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Lists the objects of a file system in runs that fit into memory. Who compares them with the
 * metadata goes through all of that once for each run. For one thread.
 */
final class BucketRuns {
  /** Some 60 MiB. */
  static final int OBJECTS_MAX = 2_000_000;

  static final int PAGE = 1000;

  private static final int DIRECTORIES = 256;
  private static final int DIRECTORIES_AHEAD = 8;

  private final ObjectStore store;
  private final String fsUuid;
  private final StoreThreads threads;
  private final int objectsMax;
  private final WorkProgress progress;
  private final Deque<String> prefixes = new ArrayDeque<>();
  private final Deque<Asked> asked = new ArrayDeque<>();
  private String lastKey = "";
  private long foreign;

  private record Asked(String prefix, Future<ListPage> page) {}

  /**
   * @param objectsMax with the page that reaches so many a run ends
   */
  BucketRuns(
      ObjectStore store, String fsUuid, StoreThreads threads, int objectsMax, WorkProgress progress)
      throws IOException {
    this.store = store;
    this.fsUuid = fsUuid;
    this.threads = threads;
    this.objectsMax = objectsMax;
    this.progress = progress;
    String data = ObjectKeys.data(fsUuid);
    // Objects are spread evenly: where the first directory has few, a page or two hold all.
    if (store.list(data + "00/", null, PAGE / DIRECTORIES).more()) {
      for (int directory = 0; directory < DIRECTORIES; directory++) {
        prefixes.add(data + "%02x/".formatted(directory));
      }
    } else {
      prefixes.add(data);
    }
  }

  boolean hasNext() {
    return !prefixes.isEmpty() || !asked.isEmpty();
  }

  /** The key up to which runs have been listed. */
  String lastKey() {
    return lastKey;
  }

  /** How many objects were seen that are not named as blocks are. */
  long foreign() {
    return foreign;
  }

  /**
   * @param first the mark that an object begins with
   */
  <M extends Enum<M>> ListedObjects<M> next(Class<M> marks, Function<ListPage.Item, M> first)
      throws IOException {
    ListedObjects<M> run = new ListedObjects<>(fsUuid, marks);
    while (hasNext() && run.size() < objectsMax) {
      for (ListPage.Item item : nextPage()) {
        lastKey = item.key();
        Optional<BlockKey> block = block(fsUuid, item.key());
        if (block.isPresent()) {
          run.add(block.get(), item.bytes(), first.apply(item));
        } else {
          foreign++;
        }
      }
      progress.show(
          "listing the bucket", DIRECTORIES - prefixes.size() - asked.size(), DIRECTORIES);
    }
    return run;
  }

  /** What a key says, if the file system could have written it. */
  static Optional<BlockKey> block(String fsUuid, String key) {
    return ObjectKeys.parseBlock(key)
        .filter(block -> block.fsUuid().equals(fsUuid) && ListedObjects.isPossible(block));
  }

  private List<ListPage.Item> nextPage() throws IOException {
    while (!prefixes.isEmpty() && asked.size() < DIRECTORIES_AHEAD) {
      asked.add(ask(prefixes.remove(), null));
    }
    Asked first = asked.remove();
    ListPage page = StoreThreads.await(first.page);
    if (page.more()) {
      asked.push(ask(first.prefix, page.next()));
    }
    return page.objects();
  }

  private Asked ask(String prefix, @Nullable String after) {
    return new Asked(prefix, threads.begin(() -> store.list(prefix, after, PAGE)));
  }

  /** One object as it is now; empty: there is none. */
  static Optional<ListPage.Item> look(ObjectStore store, BlockKey block)
      throws ObjectStoreException {
    String key = ObjectKeys.block(block);
    return store.list(key, null, 1).objects().stream()
        .filter(item -> item.key().equals(key))
        .findAny();
  }
}
