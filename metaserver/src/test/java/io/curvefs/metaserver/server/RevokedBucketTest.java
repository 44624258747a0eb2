package io.curvefs.metaserver.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.fail;

import io.curvefs.objectstore.BackupKeys;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class RevokedBucketTest {
  private static FileSystem in(MemoryS3Server s3) {
    return FileSystem.newBuilder()
        .setUuid("01234567-89ab-cdef-0123-456789abcdef")
        .setObjectStore(
            ObjectStoreConfig.newBuilder()
                .setBucket("data")
                .setEndpoint(s3.endpoint())
                .setRegion("us-east-1")
                .setAccessKey("any")
                .setSecretKey("any"))
        .build();
  }

  @Test
  void the_deletion_of_a_file_system_keeps_the_objects_of_a_later_history() throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start();
        BucketClientCache buckets = new BucketClientCache(ServerEnvironment.SYSTEM, () -> "old")) {
      FileSystem.Builder fileSystem = in(s3).toBuilder();
      String backup = "20261228T211900.123Z";
      s3.bucket("data").put(new BackupKeys(fileSystem.getUuid()).manifest(backup), "\0");

      assertThat(buckets.deleteBatch(fileSystem.build())).isTrue();
      assertThat(s3.writeRequests()).isEmpty();

      fileSystem.getBucketBackupBuilder().setStarted(backup);
      assertThat(buckets.deleteBatch(fileSystem.build())).isTrue();
      assertThat(s3.bucket("data").keys()).isEmpty();
    }
  }

  @Test
  void a_backup_that_a_stale_row_lacks_delays_garbage_collection_only_if_it_is_not_our_own()
      throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start();
        BucketClientCache owner = new BucketClientCache(ServerEnvironment.SYSTEM, () -> "old");
        BucketClientCache restored = new BucketClientCache(ServerEnvironment.SYSTEM, () -> "old")) {
      FileSystem stale = in(s3);
      String backup = "20261228T211900.123Z";
      s3.bucket("data").put(new BackupKeys(stale.getUuid()).manifest(backup), "\0");
      FileSystem.Builder current = stale.toBuilder();
      current.getBucketBackupBuilder().setStarted(backup);

      assertThat(owner.forDeletion(stale, current::build)).isSameAs(owner.of(stale));
      assertThatThrownBy(() -> restored.forDeletion(stale, () -> stale))
          .hasMessageContaining("later history");
      assertThat(restored.forDeletion(current.build(), () -> fail("asked the coordinator")))
          .isSameAs(restored.of(stale));
    }
  }

  @Test
  void a_server_deletes_nothing_even_before_its_coordinator_knows_of_a_recovery()
      throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start();
        BucketClientCache buckets = new BucketClientCache(ServerEnvironment.SYSTEM, () -> "old")) {
      FileSystem fileSystem = in(s3);
      s3.bucket("data").put(fileSystem.getUuid() + "/clusters/old.revoked", "\0");

      assertThatThrownBy(() -> buckets.ofOwned(fileSystem))
          .hasMessageContaining("another cluster has recovered");
      assertThat(buckets.deleteBatch(fileSystem)).isTrue();
      assertThat(s3.writeRequests()).isEmpty();
    }
  }
}
