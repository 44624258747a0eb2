package io.curvefs.runtime.auth;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeyMaterial;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Which tokens share a key for memcached. */
class CacheKeysTest {
  private static final ClusterKey KEY =
      new ClusterKey(KeyMaterial.newBuilder().setSecret(ByteString.copyFrom(new byte[32])).build());
  private static final Grant ADMIN = Grant.newBuilder().setId(1).build();
  private static final Grant READER = Grant.newBuilder().setId(2).setReadOnly(true).build();

  private static String cacheKey(ClusterKey key, String uuid, Grant grant) {
    FileSystem fileSystem = FileSystem.newBuilder().setUuid(uuid).build();
    return HexFormat.of().formatHex(key.cacheKey(fileSystem, grant).toByteArray());
  }

  private static String cacheKey(Grant grant) {
    return cacheKey(KEY, "train-uuid", grant);
  }

  /** Another derivation would empty every shared cache. */
  @Test
  void the_keys_are_frozen() {
    assertThat(cacheKey(ADMIN))
        .isEqualTo("912fd778659d39237e23c0b3bd5afd022978926e8608606343b64f40b653b124");
    assertThat(cacheKey(READER))
        .isEqualTo("e2696f03594aa08953d63f86f96e97f88848f607fa88b0846f338c95b7074ed9");
  }

  @Test
  void the_tokens_that_may_write_share_a_key() {
    assertThat(cacheKey(Grant.newBuilder().setId(3).setFileSystem(1).build()))
        .isEqualTo(cacheKey(ADMIN));
  }

  @Test
  void each_read_only_token_and_each_file_system_has_its_own() {
    String ofAllTokensInRelease09 =
        "66865947ca03a3f9b88ec6cc641c471b4372bbb215e72cce19b505749cb1ac88";

    assertThat(
            List.of(
                ofAllTokensInRelease09,
                cacheKey(ADMIN),
                cacheKey(READER),
                cacheKey(READER.toBuilder().setId(3).build()),
                cacheKey(KEY, "other-uuid", ADMIN),
                cacheKey(KEY, "other-uuid", READER)))
        .doesNotHaveDuplicates();
  }

  @Test
  void a_token_of_a_replaced_cluster_key_gets_no_key_of_a_newer_token() {
    ClusterKey next =
        new ClusterKey(KEY.material().toBuilder().addReplaced(ByteString.EMPTY).build());

    for (Grant old : List.of(ADMIN, READER)) {
      assertThat(cacheKey(next, "train-uuid", old))
          .isNotEqualTo(cacheKey(next, "train-uuid", old.toBuilder().setKeyGeneration(1).build()));
    }
  }
}
