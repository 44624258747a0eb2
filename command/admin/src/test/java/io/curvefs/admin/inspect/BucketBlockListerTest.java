package io.curvefs.admin.inspect;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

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

class BucketBlockListerTest {
  private static final String UUID = "00000000-0000-4000-8000-000000000001";

  private final MemoryObjectStore store = new MemoryObjectStore();

  /** Writes enough blocks for a listing by directory, and gives one directory a second page. */
  private List<String> fill() throws IOException {
    String crowded = ObjectKeys.data(UUID) + "00/";
    for (int slice = 1, inCrowded = 0; inCrowded <= BucketBlockLister.PAGE; slice++) {
      boolean isCrowded = ObjectKeys.block(UUID, slice, 0, 1).startsWith(crowded);
      for (int length = 1; length <= (isCrowded ? 300 : 1); length++) {
        store.putAndWait(ObjectKeys.block(UUID, slice, 0, length), List.of(ByteBuffer.allocate(1)));
        inCrowded += isCrowded ? 1 : 0;
      }
    }
    return store.keys().stream().sorted().toList();
  }

  @Test
  void unordered_pages_hold_each_block_once() throws IOException {
    List<String> keys = fill();
    List<String> listed = new ArrayList<>();
    BucketBlockLister.forEachPage(
        Scheduler.SYSTEM,
        store,
        UUID,
        TaskProgressListener.NONE,
        page -> page.forEach(one -> listed.add(one.key())));
    assertThat(listed.stream().sorted().toList()).isEqualTo(keys);
  }

  @Test
  void a_failed_page_fails_the_listing() throws IOException {
    assertThat(fill()).isNotEmpty();
    FaultyObjectStore faulty = new FaultyObjectStore(store, 1);
    faulty.failNth(FaultyObjectStore.Operation.LIST, 40, ObjectStoreException.Kind.REJECTED);
    assertThatThrownBy(
            () ->
                BucketBlockLister.forEachPage(
                    Scheduler.SYSTEM, faulty, UUID, TaskProgressListener.NONE, page -> {}))
        .isInstanceOf(ObjectStoreException.class);
  }
}
