package io.curvefs.objectstore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;

/** When the claims of a write-back journal come and go. */
class JournalClaimingObjectStoreTest {
  private static final String FS = "00000000-0000-0000-0000-000000000001";

  private final MemoryObjectStore bucket = new MemoryObjectStore();
  private final FaultyObjectStore faulty = new FaultyObjectStore(bucket, 1);

  private static String block(long session, int counter) {
    return ObjectKeys.block(FS, (session << 32) + counter, 0, 1);
  }

  private static void put(ObjectStore store, String key) throws ObjectStoreException {
    store.putAndWait(key, List.of(ByteBuffer.allocate(1)));
  }

  private ObjectStore mount(String journal, boolean isDrained) {
    return new JournalClaimingObjectStore(faulty, FS, List.of(journal), () -> isDrained);
  }

  @Test
  void no_block_is_written_before_the_claim_of_its_session_which_is_written_once()
      throws IOException {
    ObjectStore store = mount("/journal", false);
    faulty.failNth(FaultyObjectStore.Operation.PUT, 1, ObjectStoreException.Kind.UNREACHABLE);
    assertThatThrownBy(() -> put(store, block(5, 1))).isInstanceOf(ObjectStoreException.class);
    assertThat(bucket.keys()).isEmpty();

    put(store, block(5, 1));
    put(store, block(5, 2));
    put(store, block(6, 1));

    List<JournalClaimMarker> claims = JournalClaimMarker.all(bucket, FS);
    assertThat(claims).extracting(JournalClaimMarker::session).containsExactly(5, 6);
    assertThat(claims.get(0).readLocation(bucket)).endsWith(":/journal");
    assertThat(bucket.metrics().snapshot().puts()).isEqualTo(5);
  }

  @Test
  void a_journal_that_is_drained_gives_up_all_its_claims_and_no_others() throws IOException {
    put(mount("/journal", false), block(5, 1));
    put(mount("/other", false), block(6, 1));
    try (ObjectStore store = mount("/journal", true)) {
      put(store, block(7, 1));
    }
    assertThat(bucket.keys().stream().filter(key -> key.contains("/journals/")))
        .singleElement()
        .asString()
        .endsWith("_6");
  }

  @Test
  void a_journal_that_ends_with_blocks_keeps_its_claim() throws IOException {
    try (ObjectStore store = mount("/journal", false)) {
      put(store, block(5, 1));
    }
    assertThat(bucket.keys()).filteredOn(key -> key.contains("/journals/")).hasSize(1);
  }
}
