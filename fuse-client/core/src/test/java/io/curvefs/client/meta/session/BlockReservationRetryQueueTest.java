package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.ReturnBlocks;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.Deadline;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Requests about blocks that metaservers did not answer in time. */
@Timeout(120)
class BlockReservationRetryQueueTest {
  private static final ServerId SERVER = new ServerId(1);

  private LocalCluster cluster;
  private MetaClient meta;
  private BlockReservationClient space;
  private InodeId file;

  @BeforeEach
  void connect(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 1);
    cluster.createVolumeFileSystem("fs", 4, 129);
    meta = cluster.connect("fs");
    space = meta.space();
    file =
        new NamespaceClient(meta, MetaOptions.DEFAULTS)
            .mutator()
            .create(
                Create.newBuilder()
                    .setParent(InodeId.ROOT.value())
                    .setName(ByteString.copyFromUtf8("file"))
                    .setType(FileType.REGULAR)
                    .setMode(0644))
            .id();
  }

  @AfterEach
  void close() {
    meta.close();
    cluster.close();
  }

  private BlockReservationClient.ReserveResult reserve() throws ErrorCodeException {
    return space.reserve(request());
  }

  private Reserve.Builder request() {
    return Reserve.newBuilder()
        .setInode(file.value())
        .setBlocks(100)
        .setBlocksMin(100)
        .setRangesMax(100)
        .setPoolSet("default");
  }

  private long reserved() throws IOException {
    return cluster.checkSpace("fs").stream().mapToLong(SpaceCheck::getReserved).sum();
  }

  @Test
  @Tag("extended")
  void blocks_that_could_not_be_given_back_are_given_back_later() throws IOException {
    BlockReservationClient.ReserveResult mine = reserve();
    cluster.stop(SERVER);
    assertThatThrownBy(
            () ->
                space.returnBlocks(
                    meta.groupOf(file),
                    mine.session(),
                    ReturnBlocks.newBuilder()
                        .setNumberMax(mine.number())
                        .addAllRanges(mine.ranges())))
        .isInstanceOf(ErrorCodeException.class);
    space.resolveInDoubt();
    cluster.start(SERVER);
    assertThat(reserved()).isEqualTo(100);

    space.resolveInDoubt();

    assertThat(reserved()).isZero();
    assertThat(reserve().session()).as("the session went on").isEqualTo(mine.session());
  }

  @Test
  void what_was_reserved_later_than_what_is_given_back_stays() throws IOException {
    BlockReservationClient.ReserveResult mine = reserve();
    space.returnBlocks(
        meta.groupOf(file),
        mine.session(),
        ReturnBlocks.newBuilder().setNumberMax(mine.number() - 1).addAllRanges(mine.ranges()));
    assertThat(reserved()).isEqualTo(100);

    space.returnBlocks(
        meta.groupOf(file),
        mine.session(),
        ReturnBlocks.newBuilder().setNumberMax(mine.number()).addAllRanges(mine.ranges()));
    assertThat(reserved()).isZero();
  }

  @Test
  void what_a_reservation_brought_whose_answer_was_lost_is_given_back() throws IOException {
    Reserve.Builder reserve = request();
    MutationSender changes = meta.mutations();
    changes.inSession(
        session -> {
          RaftGroupId group = meta.groupOf(file);
          SessionRequestSlots.RequestSlot slot = take(session.slots(group));
          MutateRequest message =
              MutateRequest.newBuilder()
                  .setReserve(reserve)
                  .setTarget(
                      Target.newBuilder()
                          .setGroup(group.value())
                          .setFileSystem(meta.fileSystem().getId())
                          .setSession(session.id.value()))
                  .setSlot(slot.number)
                  .setSequence(slot.next(0))
                  .build();
          BlockReservationRetryQueue.SlottedRequest request =
              new BlockReservationRetryQueue.SlottedRequest(group, session, slot, message);
          MutateReply reply = changes.send(request, Deadline.in(Duration.ofSeconds(10)));
          assertThat(reply.getReservedList()).isNotEmpty();
          assertThat(take(session.slots(group))).as("free after an answer").isSameAs(slot);
          return changes.inDoubtRequests().offer(request); // as if nothing had come
        });
    assertThat(reserved()).isEqualTo(100);

    space.resolveInDoubt();

    assertThat(reserved()).isZero();
  }

  private static SessionRequestSlots.RequestSlot take(SessionRequestSlots slots)
      throws ErrorCodeException {
    return slots.acquire(Deadline.in(Duration.ofSeconds(10)));
  }
}
