package io.curvefs.metaserver.coordinator.filesystem;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.id.SessionId;
import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.metaserver.coordinator.leader.Coordinator;
import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.SetBucketKeysRequest;
import io.curvefs.proto.SetBucketRequest;
import io.curvefs.proto.SetTrashRequest;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The coordinator on a real log, with groups and buckets that can be broken. */
@Timeout(120)
class CoordinatorJobsTest extends CoordinatorFixture {
  @Test
  void a_group_without_quorum_holds_up_neither_other_groups_nor_other_work() throws Exception {
    create("a");
    create("b");
    int first = open("a");
    int second = open("a");
    brokenGroups.add(1);
    brokenBuckets.add("b");
    delete("b");
    close(first);
    close(second);

    until(() -> heard.containsAll(Set.of(first, second)));
    assertThat(coordinator.tables().endedSessions()).hasSize(2);

    brokenGroups.clear();
    until(() -> coordinator.tables().endedSessions().isEmpty());
  }

  @Test
  void a_beat_does_not_bring_back_a_lease_that_has_ended() throws Exception {
    create("a");
    int session = open("a");
    epochOfBeat(session);
    Objects.requireNonNull(coordinator.leaderTerm()).leases().end(new SessionId(session));

    assertThatThrownBy(() -> epochOfBeat(session)).hasMessageContaining("has expired");
  }

  @Test
  void a_request_that_comes_again_while_a_bucket_hangs_waits_for_the_first() throws Exception {
    bucketsAnswer = new CountDownLatch(1);
    CreateFsRequest request = CreateFsRequest.newBuilder().setName("a").setUuid("a").build();
    Coordinator.LeaderTerm reign = Objects.requireNonNull(coordinator.leaderTerm());
    StorageKeyGuard keys =
        new StorageKeyGuard(
            coordinator, fileSystems, CoordinateRequest.newBuilder().setCreateFs(request).build());
    List<CompletableFuture<CoordinateReply>> copies =
        Stream.generate(
                () ->
                    new FileSystemRequestHandler(coordinator, fileSystems)
                        .create(reign, request, keys))
            .limit(20)
            .toList();
    bucketsAnswer.countDown();
    for (CompletableFuture<CoordinateReply> copy : copies) {
      copy.get(60, TimeUnit.SECONDS);
    }
    assertThat(claims).hasValue(1);
  }

  @Test
  void a_broken_bucket_holds_up_no_other_file_system() throws Exception {
    create("a");
    create("b");
    brokenBuckets.add("a");
    delete("a");
    delete("b");

    until(() -> coordinator.tables().fileSystem("b") == null);
    assertThat(coordinator.tables().fileSystem("a")).isNotNull();

    brokenBuckets.clear();
    until(() -> coordinator.tables().fileSystem("a") == null);
  }

  @Test
  void objects_that_are_written_until_the_rows_are_dropped_are_deleted_too() throws Exception {
    create("a");
    whenDropped = () -> objects.add("a");
    delete("a");

    until(() -> coordinator.tables().fileSystem("a") == null);
    assertThat(objects).isEmpty();
  }

  @Test
  void a_bucket_that_hangs_does_not_hold_up_the_end_of_a_session() throws Exception {
    create("a");
    create("b");
    int session = open("b");
    bucketsAnswer = new CountDownLatch(1);
    delete("a");
    close(session);

    until(() -> heard.contains(session));
    assertThat(coordinator.tables().fileSystem("a")).isNotNull();
  }

  private void setTrash(String fileSystem, int seconds) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setSetTrash(
                SetTrashRequest.newBuilder().setFileSystem(fileSystem).setSeconds(seconds)));
  }

  @Test
  void how_long_removed_files_are_kept_can_be_changed() throws Exception {
    create(CreateFsRequest.newBuilder().setName("a").setUuid("a").setTrashSeconds(7));
    assertThat(routing("a").getFileSystem().getTrashSeconds()).isEqualTo(7);
    setTrash("a", 60);
    assertThat(routing("a").getFileSystem().getTrashSeconds()).isEqualTo(60);
    assertThatThrownBy(() -> setTrash("a", -1)).hasMessageContaining("not -1");
    assertThatThrownBy(() -> setTrash("b", 1))
        .hasMessageContainingAll("'b'", "existing file systems: a");
    setTrash("a", 0);
    assertThat(routing("a").getFileSystem().getTrashSeconds()).isZero();
  }

  private void setKeys(String fileSystem, String access, String secret) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setSetBucketKeys(
                SetBucketKeysRequest.newBuilder()
                    .setFileSystem(fileSystem)
                    .setAccessKey(access)
                    .setSecretKey(secret)));
  }

  @Test
  void mounts_hear_of_other_keys_for_their_bucket_once_these_work() throws Exception {
    ObjectStoreConfig store =
        ObjectStoreConfig.newBuilder().setBucket("b").setAccessKey("k").setSecretKey("old").build();
    create(CreateFsRequest.newBuilder().setName("a").setUuid("a").setObjectStore(store));
    long epoch = routing("a").getEpoch();
    assertThatThrownBy(() -> setKeys("a", "k", "wrong")).hasMessageContaining("access denied");
    assertThat(routing("a").getFileSystem().getObjectStore()).isEqualTo(store);
    setKeys("a", "l", "new");
    assertThat(routing("a").getFileSystem().getObjectStore())
        .isEqualTo(store.toBuilder().setAccessKey("l").setSecretKey("new").build());
    assertThat(routing("a").getEpoch()).isGreaterThan(epoch);
    create(onVolumes("v", volume(1, 100_000)));
    assertThatThrownBy(() -> setKeys("v", "k", "s")).hasMessageContaining("no bucket");
  }

  @Test
  void mounts_hear_of_another_endpoint_once_the_objects_are_seen_there() throws Exception {
    ObjectStoreConfig store =
        ObjectStoreConfig.newBuilder()
            .setBucket("b")
            .setEndpoint("http://old")
            .setRegion("r1")
            .setAccessKey("k")
            .setSecretKey("s")
            .build();
    create(CreateFsRequest.newBuilder().setName("a").setUuid("a").setObjectStore(store));
    long epoch = routing("a").getEpoch();
    SetBucketRequest.Builder request = SetBucketRequest.newBuilder().setFileSystem("a");
    assertThatThrownBy(() -> setBucket(request.setEndpoint("http://other")))
        .hasMessageContaining("nothing of it there");
    assertThat(routing("a").getFileSystem().getObjectStore()).isEqualTo(store);
    setBucket(request.setEndpoint("http://new").setRegion("r2"));
    assertThat(routing("a").getFileSystem().getObjectStore())
        .isEqualTo(
            store.toBuilder()
                .setEndpoint("http://new")
                .setRegion("r2")
                .setVirtualHost(true)
                .build());
    assertThat(routing("a").getEpoch()).isGreaterThan(epoch);
  }
}
