package io.curvefs.metaserver.integrity;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class WatchedReplicaTest {
  @TempDir Path directory;

  private WatchedReplica watch(boolean isNew) {
    return new WatchedReplica(null, new RaftGroupId(1), directory, isNew, false, Scheduler.SYSTEM);
  }

  @Test
  void a_replica_counts_as_an_original_until_a_snapshot_replaces_its_rows() throws IOException {
    watch(true).onStarted(null);
    assertThat(watch(false).status().hasCopiedIndex()).isTrue();

    watch(false).onSnapshotLoad();

    assertThat(watch(false).status().hasCopiedIndex()).isFalse();
  }

  @Test
  void a_copy_during_a_return_to_the_previous_release_is_noticed() throws IOException {
    watch(true).onStarted(null);
    Path file = directory.resolve("checked");
    byte[] stored = Files.readAllBytes(file);
    byte[] message = // it sets the time, and keeps the fields that it does not know
        ReplicaIntegrity.parseFrom(Arrays.copyOfRange(stored, Integer.BYTES, stored.length))
            .toBuilder()
            .setCopiedMillis(1)
            .build()
            .toByteArray();
    ByteBuffer bytes = ByteBuffer.allocate(Integer.BYTES + message.length);
    Files.write(
        file, bytes.putInt(Checksums.crc32c(ByteBuffer.wrap(message))).put(message).array());

    assertThat(watch(false).status().hasCopiedIndex()).isFalse();
  }

  @Test
  void no_snapshot_is_loaded_unless_that_is_recorded() throws IOException {
    Files.createDirectories(directory.resolve("checked/in-the-way"));

    assertThatThrownBy(watch(false)::onSnapshotLoad).isInstanceOf(IOException.class);
  }

  @Test
  void a_weekly_check_reads_more_slowly_on_a_small_host() {
    assertThat(WatchedReplica.weeklyRate(2)).isEqualTo(2 << 20);
    assertThat(WatchedReplica.weeklyRate(8)).isEqualTo(8 << 20);
    assertThat(WatchedReplica.weeklyRate(128)).isEqualTo(8 << 20);
  }
}
