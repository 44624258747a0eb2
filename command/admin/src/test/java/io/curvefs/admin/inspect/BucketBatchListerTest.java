package io.curvefs.admin.inspect;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class BucketBatchListerTest {
  private static final String UUID = "00000000-0000-4000-8000-000000000001";

  private enum Mark {
    LISTED
  }

  private final MemoryObjectStore store = new MemoryObjectStore();

  /** Writes enough blocks for a listing by directory, and gives one directory a second page. */
  private List<String> fill() throws IOException {
    String crowded = ObjectKeys.data(UUID) + "00/";
    for (int slice = 1, inCrowded = 0; inCrowded <= BucketBatchLister.PAGE; slice++) {
      boolean isCrowded = ObjectKeys.block(UUID, slice, 0, 1).startsWith(crowded);
      for (int length = 1; length <= (isCrowded ? 300 : 1); length++) {
        store.putAndWait(ObjectKeys.block(UUID, slice, 0, length), List.of(ByteBuffer.allocate(1)));
        inCrowded += isCrowded ? 1 : 0;
      }
    }
    return store.keys().stream().sorted().toList();
  }

  @Test
  void batches_are_bounded_and_hold_each_block_once_in_key_order() throws IOException {
    List<String> keys = fill();
    List<String> listed = new ArrayList<>();
    try (WorkerPool threads = WorkerPool.forBucket(Scheduler.SYSTEM, 4)) {
      BucketBatchLister lister =
          new BucketBatchLister(store, UUID, threads, 100, TaskProgressListener.NONE);
      while (lister.hasNext()) {
        ListedObjects<Mark> batch = lister.next(Mark.class, object -> Mark.LISTED);
        assertThat(batch.size()).isLessThan(100 + BucketBatchLister.PAGE);
        for (int at = 0; at < batch.size(); at++) {
          listed.add(ObjectKeys.block(batch.block(at)));
        }
      }
    }
    assertThat(listed).isEqualTo(keys);
  }

  @Test
  void unordered_pages_hold_each_block_once() throws IOException {
    List<String> keys = fill();
    List<String> listed = new ArrayList<>();
    BucketBatchLister.forEachPage(
        Scheduler.SYSTEM, store, UUID, page -> page.forEach(one -> listed.add(one.key())));
    assertThat(listed.stream().sorted().toList()).isEqualTo(keys);
  }

  @Test
  void a_failed_page_fails_the_listing() throws IOException {
    assertThat(fill()).isNotEmpty();
    FaultyObjectStore faulty = new FaultyObjectStore(store, 1);
    faulty.failNth(FaultyObjectStore.Operation.LIST, 40, ObjectStoreException.Kind.REJECTED);
    assertThatThrownBy(
            () -> BucketBatchLister.forEachPage(Scheduler.SYSTEM, faulty, UUID, page -> {}))
        .isInstanceOf(ObjectStoreException.class);
  }

  @Test
  void batches_grow_with_the_heap() {
    assertThat(BucketBatchLister.objectsMax(240L << 20)).isBetween(2_000_000, 2_100_000);
    assertThat(BucketBatchLister.objectsMax(30L << 30)).isBetween(268_000_000, 269_000_000);
    assertThat(BucketBatchLister.objectsMax(Long.MAX_VALUE)).isBetween(1 << 28, 1 << 29);
  }
}
