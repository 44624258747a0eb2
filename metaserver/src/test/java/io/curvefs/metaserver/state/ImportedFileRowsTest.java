package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FinishTransaction;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.PrepareTransaction;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.RemoveEntries;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.Slice;
import io.curvefs.proto.TransactionId;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.ImportedFiles;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Plans and applies changes to imported files, without Raft. */
class ImportedFileRowsTest {
  private static final long ROOT = InodeId.ROOT.value();
  private static final ImportSource SOURCE =
      ImportSource.newBuilder()
          .setId(5)
          .setPrefix("set/")
          .setStore(ObjectStoreConfig.newBuilder().setBucket("datasets"))
          .build();

  private final Machine machine = new Machine(1);
  private long nextSlice = 100;

  @AfterEach
  void checkInvariants() {
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private NewEntry.Builder entry(String name, long size, String etag) {
    ImportedObject object = ImportedFiles.object(SOURCE, "set/" + name, size, etag, "");
    long first = nextSlice;
    nextSlice += ImportedFiles.sliceCount(size);
    return ImportedFiles.entry(name(name), Inode.newBuilder().setMode(0644), SOURCE, object, first);
  }

  private static MutateRequest.Builder batch(NewEntry.Builder... entries) {
    CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(ROOT);
    Stream.of(entries).forEach(batch::addEntries);
    return MutateRequest.newBuilder().setCreateBatch(batch);
  }

  private Inode imported(String name, long size) throws ErrorCodeException {
    machine.execute(batch(entry(name, size, "e1")));
    return file(name);
  }

  private Inode file(String name) {
    Dentry dentry = machine.namespace().dentry(InodeId.ROOT, name(name));
    return dentry == null ? null : machine.namespace().inode(new InodeId(dentry.getChild()));
  }

  private ImportRecord record(String name) {
    return file(name).getExtras().getImported();
  }

  private List<Extent> extents(String name, int index) {
    return machine.namespace().chunk(file(name), index).getExtentsList();
  }

  private static MutateRequest.Builder commit(Inode file, Extent.Builder extent) {
    return MutateRequest.newBuilder()
        .setCommit(
            CommitExtents.newBuilder()
                .setInode(file.getId())
                .addChunks(ChunkExtents.newBuilder().addExtents(extent)));
  }

  private static MutateRequest.Builder write(Inode file) {
    return commit(file, Extent.newBuilder().setLength(1).setSlice(7).setSliceLength(1));
  }

  private static MutateRequest.Builder truncate(Inode file, long length) {
    return MutateRequest.newBuilder()
        .setSetAttributes(SetAttributes.newBuilder().setInode(file.getId()).setLength(length));
  }

  private static MutateRequest.Builder removal(Map<String, Inode> files) {
    RemoveEntries.Builder remove = RemoveEntries.newBuilder().setParent(ROOT);
    files.forEach(
        (name, file) ->
            remove
                .addEntriesBuilder()
                .setName(name(name))
                .setChild(file.getId())
                .setIfImported(file.getExtras().getImported()));
    return MutateRequest.newBuilder().setRemoveEntries(remove);
  }

  private List<Slice> garbage() throws ErrorCodeException {
    return PagedRowScanner.of(machine.rows, Machine.FILE_SYSTEM)
        .chunks(ScanChunks.newBuilder().setGarbage(true).build())
        .getSlicesList();
  }

  private void assertRejected(ErrorCode code, MutateRequest.Builder request) {
    assertThatThrownBy(() -> machine.execute(request))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(code));
  }

  @Test
  void each_chunk_of_a_large_object_gets_its_own_slice_and_offset() throws ErrorCodeException {
    long size = (6L << 30) + 5;
    Inode file = imported("a", size);

    assertThat(file.getAllocated()).isEqualTo(size);
    assertThat(extents("a", 96))
        .singleElement()
        .extracting(
            Extent::getSlice,
            Extent::getLength,
            Extent::getSliceLength,
            last -> last.getImported().getOffset(),
            last -> last.getImported().getKey())
        .containsExactly(196L, 5, 5, 6L << 30, "a");
    assertThat(imported("empty", 0).getExtras().hasImported()).isTrue();
  }

  @Test
  void only_changes_of_data_mark_a_file_as_modified() throws ErrorCodeException {
    machine.execute(write(imported("written", 10)));
    machine.execute(commit(imported("punched", 10), Extent.newBuilder().setLength(4)));
    machine.execute(truncate(imported("truncated", 10), 4));
    machine.execute(truncate(imported("grown", 0), 4));
    machine.execute(
        MutateRequest.newBuilder()
            .setSetAttributes(
                SetAttributes.newBuilder()
                    .setInode(imported("chmod", 10).getId())
                    .setMode(0600)
                    .setMtime(machine.time())));

    assertThat(
            Stream.of("written", "punched", "truncated", "grown", "chmod")
                .map(name -> record(name).getModified()))
        .containsExactly(true, true, true, true, false);
    assertThat(extents("truncated", 0))
        .singleElement()
        .matches(kept -> kept.getLength() == 4 && kept.getImported().getSize() == 10);
  }

  @Test
  void imported_slices_never_become_garbage_or_shared_objects() throws ErrorCodeException {
    Inode file = imported("a", 3L * ChunkLayout.CHUNK_BYTES);
    machine.execute(
        MutateRequest.newBuilder()
            .setShareChunks(
                ShareChunks.newBuilder().setInode(file.getId()).addIndexes(0).addIndexes(1)));
    machine.execute(write(file));
    assertThat(
            SharedSliceIndex.keysOf(
                Machine.FILE_SYSTEM, file.getId(), machine.namespace().chunk(file, 0)))
        .hasSize(1);

    machine.execute(truncate(file, 0));

    assertThat(garbage()).extracting(Slice::getId).containsExactly(7L);
  }

  @Test
  void a_replacement_is_a_new_inode_and_the_old_one_goes_to_the_trash() throws ErrorCodeException {
    machine.hasTrash = true;
    Inode old = imported("a", 10);
    LogEntry.Builder refresh =
        machine.plan(
            batch(
                entry("b", 1, "e1"),
                entry("a", 20, "e2").setReplaces(ImportedFiles.replaces(old))));

    Outcome outcome = machine.apply(refresh);

    assertThat(file("a").getId()).isEqualTo(outcome.getNumber() + 1);
    assertThat(extents("a", 0).get(0).getImported().getEtag()).isEqualTo("e2");
    assertThat(machine.namespace().inode(new InodeId(old.getId())).hasTrashed()).isTrue();
    assertThat(machine.apply(refresh).getKind()).isEqualTo(Outcome.Kind.REPEATED);
    assertRejected(
        ErrorCode.CHANGED, batch(entry("a", 20, "e3").setReplaces(ImportedFiles.replaces(old))));
  }

  @Test
  void a_write_after_planning_fails_the_whole_replacement() throws ErrorCodeException {
    Inode old = imported("a", 10);
    MutateRequest.Builder refresh =
        batch(entry("b", 1, "e1"), entry("a", 20, "e2").setReplaces(ImportedFiles.replaces(old)));
    LogEntry.Builder write = machine.plan(write(old));
    LogEntry.Builder planned = machine.plan(refresh);
    machine.apply(write);

    assertThat(machine.apply(planned).getKind()).isEqualTo(Outcome.Kind.CONFLICT);
    assertRejected(ErrorCode.CHANGED, refresh);
    assertThat(file("a").getId()).isEqualTo(old.getId());
    assertThat(file("b")).isNull();
  }

  @Test
  void a_conditional_removal_skips_modified_materialized_and_native_files()
      throws ErrorCodeException {
    NewEntry.Builder own = entry("native", 0, "e1");
    own.getInodeBuilder().clearExtras();
    machine.execute(batch(own));
    Map<String, Inode> seen =
        Map.of(
            "gone",
            imported("gone", 10),
            "written",
            imported("written", 10),
            "copied",
            imported("copied", 10),
            "native",
            file("native"));
    LogEntry.Builder write = machine.plan(write(seen.get("written")));
    LogEntry.Builder planned = machine.plan(removal(seen));
    machine.apply(write);
    assertThat(machine.apply(planned).getKind()).isEqualTo(Outcome.Kind.CONFLICT);
    machine.execute(
        MutateRequest.newBuilder()
            .setCompact(
                ReplaceExtents.newBuilder()
                    .setInode(seen.get("copied").getId())
                    .addAllBefore(extents("copied", 0))
                    .addAfter(Extent.newBuilder().setLength(10).setSlice(8).setSliceLength(10))));

    machine.execute(removal(seen));

    assertThat(seen.keySet().stream().filter(name -> file(name) == null)).containsExactly("gone");
    assertThat(record("copied"))
        .matches(record -> record.getMaterialized() && !record.getModified());
    assertThat(garbage()).isEmpty();
  }

  @Test
  void a_prepared_removal_commits_although_the_file_was_written_since() throws ErrorCodeException {
    Inode file = imported("a", 10);
    TransactionId id = TransactionId.newBuilder().setHomeGroup(2).setNumber(1).build();
    List<Effect> effects = machine.plan(removal(Map.of("a", file))).getMutation().getEffectsList();
    machine.apply(
        LogEntry.newBuilder()
            .setPrepare(
                PrepareTransaction.newBuilder()
                    .setId(id)
                    .setFileSystem(Machine.FILE_SYSTEM)
                    .addAllEffects(effects)));
    assertThat(machine.execute(write(file)).getKind()).isEqualTo(Outcome.Kind.APPLIED);

    machine.apply(
        LogEntry.newBuilder().setFinish(FinishTransaction.newBuilder().setId(id).setCommit(true)));

    assertThat(file("a")).isNull();
  }

  @Test
  void a_commit_restores_a_record_and_imported_extents() throws ErrorCodeException {
    imported("a", 10);
    MutateRequest.Builder load = commit(imported("b", 0), extents("a", 0).get(0).toBuilder());
    load.getCommitBuilder().setLength(10).setImportRecord(record("a"));

    machine.execute(load);

    assertThat(record("b")).isEqualTo(record("a"));
    assertThat(extents("b", 0)).isEqualTo(extents("a", 0));
  }

  @Test
  void a_scan_finds_the_chunks_of_one_source_in_pages_of_bounded_size() throws ErrorCodeException {
    NewEntry.Builder longKey = entry("a", 2000L * ChunkLayout.CHUNK_BYTES, "e1");
    longKey
        .getImportedBuilder()
        .getObjectBuilder()
        .setKey("k".repeat(1024))
        .setVersionId("v".repeat(1024));
    machine.execute(batch(longKey));
    PagedRowScanner scanner = PagedRowScanner.of(machine.rows, Machine.FILE_SYSTEM);

    ReadReply page = scanner.chunks(ScanChunks.newBuilder().setSource(SOURCE.getId()).build());

    assertThat(page.getScannedCount()).isBetween(500, 1100);
    assertThat(page.getScanAfter().isEmpty()).isFalse();
    assertThat(scanner.chunks(ScanChunks.newBuilder().setSource(6).build()).getScannedList())
        .isEmpty();
  }

  @Test
  void malformed_references_and_volumes_are_rejected() throws ErrorCodeException {
    Inode file = imported("a", 10);
    Extent.Builder pastTheObject = extents("a", 0).get(0).toBuilder();
    pastTheObject.getImportedBuilder().setOffset(1);
    assertRejected(ErrorCode.BAD_REQUEST, commit(file, pastTheObject));
    assertRejected(
        ErrorCode.BAD_REQUEST, commit(file, extents("a", 0).get(0).toBuilder().clearSlice()));
    assertRejected(ErrorCode.BAD_REQUEST, batch(entry("b", 10, "")));
    NewEntry.Builder longer = entry("b", 10, "e1");
    longer.getInodeBuilder().setLength(11);
    assertRejected(ErrorCode.BAD_REQUEST, batch(longer));
    NewEntry.Builder hole = entry("b", 10, "e1");
    hole.getImportedBuilder().clearFirstSlice();
    assertRejected(ErrorCode.BAD_REQUEST, batch(hole));
    assertRejected(ErrorCode.EFBIG, batch(entry("b", ImportedFiles.SIZE_MAX + 1, "e1")));
    assertRejected(
        ErrorCode.BAD_REQUEST,
        batch(entry("b", ImportedFiles.SIZE_MAX, "e1"), entry("c", 1, "e1")));

    machine.volumes = VolumeStorage.getDefaultInstance();
    assertRejected(ErrorCode.EOPNOTSUPP, batch(entry("b", 10, "e1")));
  }
}
