package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetContents;
import io.curvefs.proto.GetSharedSlices;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.Quota;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.SetQuota;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.ShareFiles;
import io.curvefs.proto.Slice;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.TransactionId;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.proto.Xattr;
import io.curvefs.slice.ChunkLayout;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Plans and applies batches of creates, without Raft. */
class CreateBatchTest {
  private static final long ROOT = InodeId.ROOT.value();

  private final Machine machine = new Machine(1);

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static NewEntry.Builder file(String name, long slice) {
    Extent.Builder extent = Extent.newBuilder().setSlice(slice).setLength(10).setSliceLength(10);
    return NewEntry.newBuilder()
        .setName(name(name))
        .setInode(Inode.newBuilder().setType(FileType.REGULAR).setMode(0640).setLength(50))
        .addChunks(
            IndexedChunk.newBuilder()
                .setChunk(Chunk.newBuilder().addExtents(extent).setShared(true)));
  }

  private static MutateRequest.Builder batch(NewEntry.Builder... entries) {
    CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(ROOT);
    Stream.of(entries).forEach(batch::addEntries);
    return MutateRequest.newBuilder().setCreateBatch(batch);
  }

  private void assertRejected(ErrorCode code, NewEntry.Builder... entries) {
    assertThatThrownBy(() -> machine.execute(batch(entries)))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(code));
  }

  @Test
  void one_entry_creates_complete_files_and_keeps_all_counters() throws ErrorCodeException {
    machine.execute(
        MutateRequest.newBuilder()
            .setSetQuota(
                SetQuota.newBuilder()
                    .setDirectory(ROOT)
                    .setQuota(Quota.newBuilder().setBytesMax(999))));
    NewEntry.Builder tagged =
        file("b", 8).addXattrs(Xattr.newBuilder().setName(name("user.a")).setValue(name("1")));
    tagged.getInodeBuilder().setNlink(9).setAllocated(9).getExtrasBuilder().addTrees(77);
    MutateRequest.Builder request = batch(file("a", 7), tagged);
    request.getCreateBatchBuilder().getDirectoryBuilder().getInodeBuilder().setMode(0500).setUid(3);
    LogEntry.Builder entry = machine.plan(request);

    Outcome outcome = machine.apply(entry);

    InodeId second = new InodeId(outcome.getNumber() + 1);
    assertThat(machine.namespace().dentry(InodeId.ROOT, name("b")).getChild())
        .isEqualTo(second.value());
    Inode inode = machine.namespace().inode(second);
    assertThat(inode.getNlink()).isOne();
    assertThat(inode.getAllocated()).isEqualTo(10);
    assertThat(inode.getExtras().getTreesList()).containsExactly(ROOT);
    assertThat(machine.namespace().xattr(second, name("user.a"))).containsExactly('1');
    assertThat(outcome.getParent())
        .extracting(Inode::getEntries, Inode::getMode, Inode::getUid, Inode::getMtime)
        .containsExactly(2L, 0500, 3, Timestamp.getDefaultInstance());
    ParticipateReply used =
        SharedSliceIndex.findReferenced(
            machine.rows,
            GetSharedSlices.newBuilder()
                .setFileSystem(Machine.FILE_SYSTEM)
                .addSlices(Slice.newBuilder().setId(8).setLength(10).setBlocks(1))
                .build());
    assertThat(used.getUsedCount()).isOne();
    assertThat(used.getLastSharing()).isEqualTo(machine.log.size());

    Outcome again = machine.apply(entry);
    assertThat(again.getKind()).isEqualTo(Outcome.Kind.REPEATED);
    assertThat(again.getNumber()).isEqualTo(outcome.getNumber());
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
  }

  @Test
  void a_name_that_is_taken_after_planning_fails_the_whole_batch() throws ErrorCodeException {
    LogEntry.Builder first = machine.plan(batch(file("b", 7)));
    LogEntry.Builder second = machine.plan(batch(file("a", 8), file("b", 9)));
    machine.apply(first);
    assertThat(machine.apply(second).getKind()).isEqualTo(Outcome.Kind.CONFLICT);
    assertThat(machine.namespace().dentry(InodeId.ROOT, name("a"))).isNull();
    assertRejected(ErrorCode.EEXIST, file("a", 8), file("b", 9));
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
  }

  @Test
  void a_name_that_a_transaction_has_locked_makes_the_batch_wait() throws ErrorCodeException {
    InsertDentry.Builder insert =
        InsertDentry.newBuilder().setParent(ROOT).setName(name("a")).setChild(99);
    machine.apply(
        LogEntry.newBuilder()
            .setPrepare(
                PrepareTransaction.newBuilder()
                    .setId(TransactionId.newBuilder().setHomeGroup(2).setNumber(1))
                    .setFileSystem(Machine.FILE_SYSTEM)
                    .addEffects(Effect.newBuilder().setInsertDentry(insert))));
    assertThat(machine.execute(batch(file("a", 7))).getKind()).isEqualTo(Outcome.Kind.LOCKED);
    assertThat(machine.execute(batch(file("b", 7))).getKind()).isEqualTo(Outcome.Kind.APPLIED);
  }

  @Test
  void contents_have_the_chunks_and_xattrs_of_each_inode_and_sharing_ignores_deleted_ones()
      throws ErrorCodeException {
    NewEntry.Builder[] entries = new NewEntry.Builder[12];
    for (int i = 0; i < entries.length; i++) {
      entries[i] = file("f" + i, 100 + i);
      entries[i].getChunksBuilder(0).getChunkBuilder().setShared(false);
      if (i % 4 == 1) {
        entries[i].getInodeBuilder().setLength(3L * ChunkLayout.CHUNK_BYTES);
        entries[i].addChunks(file("", 200 + i).getChunks(0).toBuilder().setIndex(2));
      }
      if (i % 5 == 2) {
        entries[i].addXattrs(Xattr.newBuilder().setName(name("user.a")).setValue(name("" + i)));
      }
    }
    long first = machine.execute(batch(entries)).getNumber();
    GetContents.Builder get = GetContents.newBuilder().setXattrs(true);
    ShareFiles.Builder share = ShareFiles.newBuilder();
    for (int i = 0; i <= entries.length; i++) { // the last one does not exist
      get.addIds(first + i);
      share.addFiles(ShareChunks.newBuilder().setInode(first + i).addIndexes(0));
    }
    assertThat(machine.execute(MutateRequest.newBuilder().setShareFiles(share)).getKind())
        .isEqualTo(Outcome.Kind.APPLIED);

    ReadReply reply = new InodeContentsReader(machine.rows, Machine.FILE_SYSTEM).read(get.build());

    assertThat(reply.getContentsCount()).isEqualTo(entries.length);
    for (int i = 0; i < entries.length; i++) {
      entries[i].getChunksBuilder(0).getChunkBuilder().setShared(true);
      assertThat(reply.getContents(i).getChunksList()).isEqualTo(entries[i].getChunksList());
      assertThat(reply.getContents(i).getXattrsList()).isEqualTo(entries[i].getXattrsList());
    }
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
  }

  @Test
  void malformed_entries_are_rejected() {
    assertRejected(ErrorCode.EEXIST, file("a", 7), file("a", 8));
    assertRejected(ErrorCode.EINVAL, file("a/b", 7));
    assertRejected(ErrorCode.ERANGE, file("a", 7).addXattrs(Xattr.getDefaultInstance()));
    assertRejected(ErrorCode.BAD_REQUEST, file("a", 7).addChunks(file("a", 8).getChunks(0)));
    Inode.Builder inode = Inode.newBuilder().setType(FileType.REGULAR).setLength(9);
    assertRejected(ErrorCode.BAD_REQUEST, file("a", 7).setInode(inode));
    assertRejected(
        ErrorCode.BAD_REQUEST,
        file("a", 7).clearChunks().setInode(inode.setType(FileType.DIRECTORY)));
    machine.volumes = VolumeStorage.getDefaultInstance();
    assertRejected(ErrorCode.BAD_REQUEST, file("a", 7));
  }
}
