package io.curvefs.objectstore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.BucketOwnership.ClusterHeartbeat;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.time.InstantSource;
import java.time.ZoneOffset;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class BucketOwnershipTest {
  private static final String FS_UUID = "01234567-89ab-cdef-0123-456789abcdef";

  private Instant now = Instant.parse("2026-12-01T00:00:00Z");
  private final MemoryObjectStore store =
      new MemoryObjectStore(((InstantSource) () -> now).withZone(ZoneOffset.UTC));
  private final BucketOwnership old = new BucketOwnership(store, FS_UUID, "a");
  private final BucketOwnership next = new BucketOwnership(store, FS_UUID, "b");

  @Test
  void the_keys_are_frozen() throws IOException {
    old.renew();
    next.takeOver();

    assertThat(store.keys())
        .containsExactlyInAnyOrder(
            FS_UUID + "/clusters/a.0.heartbeat",
            FS_UUID + "/clusters/a.revoked",
            FS_UUID + "/clusters/b.0.heartbeat");
  }

  @Test
  void no_key_gets_more_than_an_hour_of_heartbeats() throws IOException {
    Map<String, Integer> versions = new HashMap<>();
    for (int beat = 0; beat < 2880; beat++) {
      now = now.plus(BucketOwnership.HEARTBEAT_INTERVAL);
      old.writeHeartbeat();

      assertThat(next.otherOwners()).containsExactly(new ClusterHeartbeat("a", now));
      assertThat(store.keys()).hasSize(1);
      store.listAll("").stream()
          .filter(object -> object.modified().equals(now))
          .forEach(object -> versions.merge(object.key(), 1, Integer::sum));
    }
    assertThat(versions.values()).hasSizeLessThan(30).allMatch(count -> count <= 120);
  }

  @Test
  void a_heartbeat_that_the_store_rejects_moves_to_another_key() throws IOException {
    old.writeHeartbeat();
    old.writeHeartbeat();
    Set<String> before = store.keys();
    FaultyObjectStore limited = new FaultyObjectStore(store, 1);
    limited.failNth(FaultyObjectStore.Operation.PUT, 1, ObjectStoreException.Kind.REJECTED);
    now = now.plusSeconds(1);

    new BucketOwnership(limited, FS_UUID, "a").writeHeartbeat();

    assertThat(store.keys()).hasSize(1).isNotEqualTo(before);
    assertThat(next.otherOwners()).containsExactly(new ClusterHeartbeat("a", now));
  }

  /** Release 0.4 takes each key for a cluster, and also does so when it recovers into this one. */
  @Test
  void the_revocation_of_a_numbered_key_is_ignored() throws IOException {
    old.renew();
    store.putAndWait(FS_UUID + "/clusters/a.0.revoked", List.of(ByteBuffer.allocate(1)));

    assertThat(old.status()).isEqualTo(BucketOwnership.Status.OWNER);
  }

  @Test
  void a_heartbeat_of_an_earlier_release_names_an_owner() throws IOException {
    store.putAndWait(FS_UUID + "/clusters/a.heartbeat", List.of(ByteBuffer.allocate(1)));

    assertThat(next.otherOwners()).containsExactly(new ClusterHeartbeat("a", now));
  }

  @Test
  void a_revocation_is_found_if_the_store_returns_short_pages() throws IOException {
    old.renew();
    next.takeOver();

    assertThat(old.status()).isEqualTo(BucketOwnership.Status.REVOKED);
  }

  @Test
  void only_another_takeover_undoes_a_revocation() throws IOException {
    assertThat(old.status()).isEqualTo(BucketOwnership.Status.UNTRACKED);
    old.renew();
    assertThat(next.takeOver()).isTrue();

    old.writeHeartbeat(); // was in flight
    assertThatThrownBy(old::renew).hasMessageContaining("another cluster has recovered");
    assertThat(next.otherOwners()).isEmpty();

    old.takeOver();
    assertThat(old.status()).isEqualTo(BucketOwnership.Status.OWNER);
    assertThat(next.status()).isEqualTo(BucketOwnership.Status.REVOKED);
  }
}
