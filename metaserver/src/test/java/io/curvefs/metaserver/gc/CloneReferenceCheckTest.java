package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.Slice;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Garbage that other files may refer to. The first group is real, the second is played here. */
@Timeout(120)
class CloneReferenceCheckTest {
  private static final RaftGroupId OTHER = new RaftGroupId(2);
  private static final FileSystem FILE_SYSTEM =
      FileSystem.newBuilder()
          .setId(LocalGroup.FILE_SYSTEM)
          .setUuid("00000000-0000-4000-8000-000000000001")
          .addPartitionGroups(1)
          .addPartitionGroups(OTHER.value())
          .build();
  private static final int LENGTH = 10;
  private static final long SLICE = 100;

  @TempDir Path directory;
  private LocalGroup local;
  private final MemoryObjectStore bucket = new MemoryObjectStore();

  /** Slices that files of the other group refer to. */
  private final Set<Long> usedThere = new HashSet<>();

  private boolean isSilent;
  private int questions;

  /** Whether the other group keeps cloning and, like release 0.7, does not say what. */
  private boolean clonesThere;

  /** Happens once: when the first group has answered, and before the other does. */
  private Callable<?> meanwhile = () -> null;

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory);
  }

  @AfterEach
  void stop() {
    local.close();
  }

  private CompletableFuture<ParticipateReply> ask(RaftGroupId group, ParticipateRequest request) {
    questions++;
    if (!group.equals(OTHER)) {
      return CompletableFuture.completedFuture(
          ParticipantRequestHandler.handle(local.group(), request, Runnable::run).join());
    }
    if (isSilent) {
      return CompletableFuture.failedFuture(new ErrorCodeException(ErrorCode.UNREACHABLE));
    }
    try {
      meanwhile.call();
    } catch (Exception e) {
      throw new AssertionError(e);
    }
    meanwhile = () -> null;
    List<Slice> used =
        request.getGetSharedSlices().getSlicesList().stream()
            .filter(slice -> usedThere.contains(slice.getId()))
            .toList();
    return CompletableFuture.completedFuture(
        ParticipateReply.newBuilder()
            .addAllUsed(used)
            .setLastSharing(clonesThere ? questions : 0)
            .build());
  }

  private void collect() throws IOException {
    CloneReferenceCheck shared =
        new CloneReferenceCheck(
            Scheduler.SYSTEM, (group, request, deadline) -> ask(group, request));
    new GarbageCollector(fileSystem -> bucket, shared, any -> HoldsReply.getDefaultInstance())
        .collect(local.group(), local.leadership(), FILE_SYSTEM);
  }

  private static String key(long slice) {
    return ObjectKeys.block(FILE_SYSTEM.getUuid(), slice, 0, LENGTH);
  }

  private void write(long inode, long slice) throws Exception {
    bucket.put(key(slice), List.of(ByteBuffer.allocate(LENGTH))).join();
    create(inode, slice, false);
  }

  private void create(long inode, long slice, boolean isClone) throws Exception {
    Inode.Builder file = Inode.newBuilder().setId(inode).setType(FileType.REGULAR).setNlink(1);
    CommitExtents.Builder commit =
        CommitExtents.newBuilder().setInode(inode).setLength(LENGTH).setShared(isClone);
    commit
        .addChunksBuilder()
        .addExtentsBuilder()
        .setSlice(slice)
        .setLength(LENGTH)
        .setSliceLength(LENGTH);
    local.apply(
        Effect.newBuilder().setInsertInode(InsertInode.newBuilder().setInode(file)),
        Effect.newBuilder().setCommitExtents(commit));
  }

  private void writeShared(long inode) throws Exception {
    write(inode, SLICE);
    local.apply(
        Effect.newBuilder().setShareChunks(ShareChunks.newBuilder().setInode(inode).addIndexes(0)));
  }

  private void remove(long inode) throws Exception {
    local.apply(
        Effect.newBuilder().setChangeLinks(ChangeLinks.newBuilder().setInode(inode).setDelta(-1)));
  }

  private List<Long> garbage() {
    return local.group().rows().scan(RowKeys.garbage(), null, 10).stream()
        .map(row -> RowKeys.inodeOf(row.key()))
        .toList();
  }

  @Test
  void objects_go_with_the_last_file_that_refers_to_them() throws Exception {
    writeShared(2);
    create(3, SLICE, true);
    create(4, SLICE, true);
    local.apply(
        Effect.newBuilder().setSetAttributes(SetAttributes.newBuilder().setInode(2).setLength(0)));
    collect();
    assertThat(bucket.keys()).containsExactly(key(SLICE));
    assertThat(garbage()).isEmpty();

    remove(3);
    remove(4);
    collect();
    assertThat(bucket.keys()).isEmpty();
    assertThat(
            local.group().rows().scan(RowKeys.sharedSlice(LocalGroup.FILE_SYSTEM, SLICE), null, 1))
        .isEmpty();
  }

  @Test
  void objects_of_a_file_in_another_group_are_left_to_that_group() throws Exception {
    writeShared(2);
    usedThere.add(SLICE);
    remove(2);
    collect();

    assertThat(bucket.keys()).containsExactly(key(SLICE));
    assertThat(garbage()).isEmpty();
  }

  @Test
  void objects_that_pass_between_groups_while_these_are_asked_are_not_deleted() throws Exception {
    writeShared(2);
    usedThere.add(SLICE);
    remove(2);
    meanwhile =
        () -> {
          assertThat(questions).as("the first group has answered").isEqualTo(2);
          create(3, SLICE, true);
          return usedThere.remove(SLICE);
        };
    collect();
    assertThat(bucket.keys()).containsExactly(key(SLICE));
    assertThat(garbage()).containsExactly(2L);

    collect();
    assertThat(bucket.keys()).containsExactly(key(SLICE));
    assertThat(garbage()).isEmpty();
  }

  @Test
  void a_clone_during_the_check_holds_up_only_its_own_objects() throws Exception {
    writeShared(2);
    bucket.put(key(SLICE + 1), List.of(ByteBuffer.allocate(LENGTH))).join();
    create(3, SLICE + 1, true);
    remove(2);
    remove(3);
    meanwhile =
        () -> {
          create(4, SLICE, true);
          remove(4); // it may have been cloned onward
          create(5, SLICE + 2, true);
          return null;
        };
    collect();
    assertThat(bucket.keys()).containsExactly(key(SLICE));
    assertThat(garbage()).containsExactly(2L, 4L);
  }

  @Test
  void a_group_that_cannot_name_its_clones_holds_up_all_shared_garbage() throws Exception {
    writeShared(2);
    remove(2);
    clonesThere = true;
    collect();
    assertThat(bucket.keys()).containsExactly(key(SLICE));
    assertThat(garbage()).containsExactly(2L);
  }

  @Test
  void a_silent_group_holds_up_shared_garbage_only() throws Exception {
    writeShared(2);
    write(3, SLICE + 1);
    remove(2);
    remove(3);
    isSilent = true;
    collect();
    assertThat(bucket.keys()).containsExactly(key(SLICE));
    assertThat(garbage()).containsExactly(2L);

    isSilent = false;
    collect();
    assertThat(bucket.keys()).isEmpty();
  }

  @Test
  void no_group_is_asked_about_what_was_never_shared() throws Exception {
    write(2, SLICE);
    remove(2);
    collect();

    assertThat(bucket.keys()).isEmpty();
    assertThat(questions).isZero();
  }
}
