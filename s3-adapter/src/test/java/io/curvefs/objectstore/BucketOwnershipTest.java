package io.curvefs.objectstore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.testing.MemoryObjectStore;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class BucketOwnershipTest {
  private static final String FS_UUID = "01234567-89ab-cdef-0123-456789abcdef";

  private final MemoryObjectStore store = new MemoryObjectStore();
  private final BucketOwnership old = new BucketOwnership(store, FS_UUID, "a");
  private final BucketOwnership next = new BucketOwnership(store, FS_UUID, "b");

  @Test
  void the_keys_are_frozen() throws IOException {
    old.renew();
    next.takeOver();

    assertThat(store.keys())
        .containsExactlyInAnyOrder(
            FS_UUID + "/clusters/a.heartbeat",
            FS_UUID + "/clusters/a.revoked",
            FS_UUID + "/clusters/b.heartbeat");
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
