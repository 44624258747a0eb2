package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.DropFileSystem;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EmptyTrash;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.FinishTransaction;
import io.curvefs.proto.FreeTruncatedChunks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.ListTrash;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.RemoveDir;
import io.curvefs.proto.Restore;
import io.curvefs.proto.RestoreInode;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.proto.TransactionId;
import io.curvefs.proto.Unlink;
import io.curvefs.slice.ChunkLayout;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** What lost its last name, until it has one again or is garbage. */
class TrashTableTest {
  private static final long ROOT = InodeId.ROOT.value();
  private static final long EVER = Long.MAX_VALUE;

  private final Machine machine = new Machine(1);

  @BeforeEach
  void turn_it_on() {
    machine.hasTrash = true;
  }

  @AfterEach
  void replays_to_the_same_bytes() {
    assertThat(machine.replay().dump()).isEqualTo(machine.rows.dump());
  }

  private static ByteString bytes(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private long create(long parent, String name, FileType type) throws ErrorCodeException {
    return machine
        .execute(
            MutateRequest.newBuilder()
                .setCreate(
                    Create.newBuilder()
                        .setParent(parent)
                        .setName(bytes(name))
                        .setType(type)
                        .setMode(0640)
                        .setUid(7)))
        .getInode()
        .getId();
  }

  private void unlink(long parent, String name) throws ErrorCodeException {
    machine.execute(
        MutateRequest.newBuilder()
            .setUnlink(Unlink.newBuilder().setParent(parent).setName(bytes(name))));
  }

  private void removeDir(String name) throws ErrorCodeException {
    machine.execute(
        MutateRequest.newBuilder()
            .setRemoveDir(RemoveDir.newBuilder().setParent(ROOT).setName(bytes(name))));
  }

  private void restore(long parent, long inode) throws ErrorCodeException {
    machine.execute(
        MutateRequest.newBuilder()
            .setRestore(Restore.newBuilder().setParent(parent).addInodes(inode)));
  }

  private Outcome.Kind empty(long until, long inode) throws ErrorCodeException {
    return machine
        .execute(
            MutateRequest.newBuilder()
                .setEmptyTrash(EmptyTrash.newBuilder().setUntil(until).addInodes(inode)))
        .getKind();
  }

  private Inode inode(long id) {
    return machine.namespace().inode(new InodeId(id));
  }

  private long garbage() {
    return machine.rows.scan(RowKeys.garbage(Machine.FILE_SYSTEM), null, 10).size();
  }

  private void write(long file) throws ErrorCodeException {
    write(file, 0);
  }

  private void write(long file, int chunk) throws ErrorCodeException {
    machine.execute(
        MutateRequest.newBuilder()
            .setCommit(
                CommitExtents.newBuilder()
                    .setInode(file)
                    .setLength(chunk * ChunkLayout.CHUNK_BYTES + 100)
                    .addChunks(
                        ChunkExtents.newBuilder()
                            .setIndex(chunk)
                            .addExtents(
                                Extent.newBuilder()
                                    .setLength(100)
                                    .setSlice(5 + chunk)
                                    .setSliceLength(100)))));
  }

  @Test
  void a_file_comes_back_as_it_was() throws Exception {
    long file = create(ROOT, "f", FileType.REGULAR);
    write(file);
    machine.execute(
        MutateRequest.newBuilder()
            .setSetXattr(
                SetXattr.newBuilder()
                    .setInode(file)
                    .setName(bytes("user.a"))
                    .setValue(bytes("b"))));
    Inode before = inode(file);
    unlink(ROOT, "f");
    restore(ROOT, file);

    assertThat(inode(file).toBuilder().clearVersion().clearCtime().build())
        .isEqualTo(before.toBuilder().clearVersion().clearCtime().build());
    assertThat(machine.namespace().xattr(new InodeId(file), bytes("user.a"))).isNotNull();
    assertThat(machine.namespace().chunk(inode(file), 0)).isNotNull();
    assertThat(garbage()).isZero();
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
  }

  @Test
  void what_leaves_the_trash_is_garbage_once_nobody_has_it_open() throws Exception {
    long file = create(ROOT, "f", FileType.REGULAR);
    write(file);
    unlink(ROOT, "f");
    machine.reclaim(List.of(file));
    assertThat(inode(file)).as("in the trash it is no orphan").isNotNull();

    assertThat(empty(EVER, file)).isEqualTo(Outcome.Kind.APPLIED);
    assertThat(machine.rows.get(RowKeys.orphan(Machine.FILE_SYSTEM, file))).isNotNull();
    machine.reclaim(List.of(file));
    assertThat(inode(file)).isNull();
    assertThat(garbage()).isEqualTo(1);
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
  }

  @Test
  void who_lets_go_of_what_he_saw_does_not_take_what_was_removed_since() throws Exception {
    long file = create(ROOT, "f", FileType.REGULAR);
    unlink(ROOT, "f");
    long seen = inode(file).getTrashed().getTime();
    restore(ROOT, file);
    unlink(ROOT, "f");
    empty(seen, file);

    assertThat(inode(file).hasTrashed()).isTrue();
  }

  @Test
  void what_is_being_restored_does_not_go() throws Exception {
    long file = create(ROOT, "f", FileType.REGULAR);
    unlink(ROOT, "f");
    TransactionId id = TransactionId.newBuilder().setHomeGroup(9).setTerm(1).setNumber(1).build();
    machine.apply(
        LogEntry.newBuilder()
            .setPrepare(
                PrepareTransaction.newBuilder()
                    .setId(id)
                    .setFileSystem(Machine.FILE_SYSTEM)
                    .addEffects(
                        Effect.newBuilder()
                            .setRestoreInode(RestoreInode.newBuilder().setInode(file)))));
    assertThat(empty(EVER, file)).isEqualTo(Outcome.Kind.LOCKED);

    machine.apply(
        LogEntry.newBuilder().setFinish(FinishTransaction.newBuilder().setId(id).setCommit(true)));
    assertThat(inode(file).getNlink()).isEqualTo(1);
  }

  @Test
  void what_is_cut_off_a_file_in_the_trash_counts_until_it_is_freed() throws Exception {
    long file = create(ROOT, "f", FileType.REGULAR);
    write(file, 0);
    write(file, 1);
    unlink(ROOT, "f");
    machine.apply(
        LogEntry.newBuilder()
            .setMutation(
                Mutation.newBuilder()
                    .setFileSystem(Machine.FILE_SYSTEM)
                    .addEffects(
                        Effect.newBuilder()
                            .setSetAttributes(
                                SetAttributes.newBuilder()
                                    .setInode(file)
                                    .setLength(0)
                                    .setExtentsMax(1)))));
    assertThat(trashedBytes()).isEqualTo(100);
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));

    machine.apply(
        LogEntry.newBuilder()
            .setFreeTruncatedChunks(
                FreeTruncatedChunks.newBuilder()
                    .setFileSystem(Machine.FILE_SYSTEM)
                    .setInode(file)
                    .setExtentsMax(1)));
    assertThat(trashedBytes()).isZero();
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
  }

  private long trashedBytes() {
    return new TrashRowReader(machine.rows, Machine.FILE_SYSTEM).bytes("");
  }

  @Test
  void a_directory_in_the_trash_takes_no_names() throws Exception {
    long directory = create(ROOT, "d", FileType.DIRECTORY);
    removeDir("d");
    InsertDentry planned =
        InsertDentry.newBuilder()
            .setParent(directory)
            .setName(bytes("x"))
            .setChild(99)
            .setType(FileType.REGULAR)
            .build();

    assertThat(
            machine
                .apply(
                    LogEntry.newBuilder()
                        .setMutation(
                            Mutation.newBuilder()
                                .setFileSystem(Machine.FILE_SYSTEM)
                                .addEffects(Effect.newBuilder().setInsertDentry(planned))))
                .getKind())
        .isEqualTo(Outcome.Kind.CONFLICT);
    assertThatThrownBy(() -> create(directory, "x", FileType.REGULAR))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ESTALE));
  }

  private ReadReply list(ListTrash.Builder list, int limit) {
    return new TrashRowReader(machine.rows, Machine.FILE_SYSTEM).list(list.build(), limit);
  }

  @Test
  void it_is_listed_by_directory_and_name_page_by_page() throws Exception {
    long directory = create(ROOT, "d", FileType.DIRECTORY);
    long first = create(directory, "a", FileType.REGULAR);
    unlink(directory, "a");
    long longer = create(directory, "a-", FileType.REGULAR);
    unlink(directory, "a-");
    long second = create(directory, "a", FileType.REGULAR);
    unlink(directory, "a");
    removeDir("d");

    ListTrash.Builder all = ListTrash.newBuilder().setParent(directory);
    ReadReply page = list(all, 2);
    assertThat(page.getInodesList()).extracting(Inode::getId).containsExactly(first, second);
    ReadReply next = list(all.setAfter(page.getTrashAfter()), 2);
    assertThat(next.getInodesList()).extracting(Inode::getId).containsExactly(longer);
    assertThat(next.getTrashAfter()).isEqualTo(ByteString.EMPTY);
    assertThat(
            list(ListTrash.newBuilder().setParent(directory).setName(bytes("a")), 10)
                .getInodesList())
        .extracting(Inode::getId)
        .containsExactly(first, second);

    ReadReply one = list(ListTrash.newBuilder(), 1);
    assertThat(one.getInodesList()).extracting(Inode::getId).containsExactly(directory);
    ReadReply other = list(ListTrash.newBuilder().setAfter(one.getTrashAfter()), 10);
    assertThat(other.getInodesList()).extracting(Inode::getId).containsExactly(first);
    assertThat(other.getTrashAfter()).isEqualTo(ByteString.EMPTY);
  }

  @Test
  void it_goes_with_its_file_system() throws Exception {
    create(ROOT, "f", FileType.REGULAR);
    unlink(ROOT, "f");
    machine.apply(
        LogEntry.newBuilder()
            .setDropFileSystem(DropFileSystem.newBuilder().setFileSystem(Machine.FILE_SYSTEM)));

    assertThat(machine.rows.scan(RowKeys.trashedNames(Machine.FILE_SYSTEM), null, 1)).isEmpty();
    assertThat(machine.rows.scan(RowKeys.trashedTimes(Machine.FILE_SYSTEM), null, 1)).isEmpty();
  }
}
