package io.curvefs.admin.dump;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.testing.MemoryObjectStore;
import java.io.IOException;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class ObjectOwnershipClaimsTest {
  @Test
  void the_claim_of_another_cluster_is_found_if_the_store_returns_short_pages() throws IOException {
    MemoryObjectStore store = new MemoryObjectStore();
    String uuid = new UUID(1, 1).toString();
    new ObjectOwnershipClaims(store, uuid, "release", "b").claim("token");

    assertThatThrownBy(() -> new ObjectOwnershipClaims(store, uuid, "release", "a").claim("token"))
        .hasMessageContaining("claimed by a load into cluster b");
  }
}
