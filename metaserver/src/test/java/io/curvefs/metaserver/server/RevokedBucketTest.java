package io.curvefs.metaserver.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class RevokedBucketTest {
  @Test
  void a_server_deletes_nothing_even_before_its_coordinator_knows_of_a_recovery()
      throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start();
        BucketClientCache buckets = new BucketClientCache(ServerEnvironment.SYSTEM, () -> "old")) {
      FileSystem fileSystem =
          FileSystem.newBuilder()
              .setUuid("01234567-89ab-cdef-0123-456789abcdef")
              .setObjectStore(
                  ObjectStoreConfig.newBuilder()
                      .setBucket("data")
                      .setEndpoint(s3.endpoint())
                      .setRegion("us-east-1")
                      .setAccessKey("any")
                      .setSecretKey("any"))
              .build();
      s3.bucket("data").put(fileSystem.getUuid() + "/clusters/old.revoked", "\0");

      assertThatThrownBy(() -> buckets.ofOwned(fileSystem))
          .hasMessageContaining("another cluster has recovered");
      assertThat(buckets.deleteBatch(fileSystem)).isTrue();
      assertThat(s3.writeRequests()).isEmpty();
    }
  }
}
