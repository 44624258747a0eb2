package io.curvefs.admin.dump;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Decision;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PendingTruncation;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.PreparedTransaction;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.TransactionId;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.PendingWrites;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What a dump makes of the rows of a cut. */
class DumpSnapshotRowStoreTest {
  private static final int ID = 7;

  @TempDir Path directory;

  private final List<BackupRow> rows = new ArrayList<>();

  @BeforeEach
  void root() {
    put(RowKeys.partition(ID, 0), Partition.newBuilder().setInodes(1));
    put(RowKeys.inode(ID, 1), Inode.newBuilder().setId(1).setType(FileType.DIRECTORY).setNlink(2));
  }

  @Test
  void a_change_across_groups_is_there_if_it_was_decided_and_else_not() throws IOException {
    put(RowKeys.inode(ID, 2), file(2));
    put(RowKeys.inode(ID, 3), file(3));
    TransactionId decided = prepareName(1, "decided", 2);
    prepareName(2, "undecided", 3);
    put(RowKeys.decision(decided), Decision.newBuilder().setId(decided));

    assertThat(dump().stream().map(entry -> entry.path().toStringUtf8()))
        .containsExactly("/", "/decided");
  }

  @Test
  void chunks_that_were_cut_off_and_extents_that_are_hidden_are_left_out() throws IOException {
    int chunks = 40;
    name(
        "f",
        file(2)
            .setLength((long) chunks * ChunkLayout.CHUNK_BYTES)
            .addPendingTruncations(
                PendingTruncation.newBuilder().setFirst(1).setEnd(chunks - 1).setNumber(5)));
    for (int index = 0; index < chunks; index++) {
      put(
          RowKeys.chunk(ID, 2, index),
          Chunk.newBuilder().addExtents(extent(999, 0)).addExtents(extent(100 + index, 0)));
    }

    assertThat(dump().get(2))
        .isEqualTo(
            new DumpEntry.ExtentsEntry(
                ByteString.copyFromUtf8("/f"),
                List.of(
                    new DumpEntry.ChunkExtent(0, extent(100, 0)),
                    new DumpEntry.ChunkExtent(chunks - 1, extent(100 + chunks - 1, 0)))));
  }

  @Test
  void a_discarded_file_is_left_out_but_a_lost_one_is_not() throws IOException {
    name(
        "a.lost", file(2).addPending(PendingWrite.newBuilder().setWriter(PendingWrites.DISCARDED)));
    name("b", file(3).addPending(PendingWrite.newBuilder().setWriter(5)));

    assertThat(dump().stream().map(entry -> entry.path().toStringUtf8()))
        .containsExactly("/", "/b");
  }

  @Test
  void many_names_and_many_extents_are_all_there() throws IOException {
    Chunk.Builder chunk = Chunk.newBuilder();
    IntStream.range(0, 2500).forEach(i -> chunk.addExtents(extent(1 + i, 20 * i)));
    put(RowKeys.chunk(ID, 2, 0), chunk);
    for (int i = 0; i < 512; i++) {
      name("f" + i, file(2 + i).setLength(1 << 20));
    }

    List<DumpEntry> entries = dump();

    assertThat(entries).filteredOn(DumpEntry.InodeEntry.class::isInstance).hasSize(1 + 512);
    assertThat(entries)
        .filteredOn(DumpEntry.ExtentsEntry.class::isInstance)
        .map(entry -> ((DumpEntry.ExtentsEntry) entry).pieces().size())
        .containsExactly(1000, 1000, 500);
  }

  @Test
  void reading_skips_rows_of_other_file_systems_and_none_of_its_own() {
    List<ByteString> wanted =
        List.of(key(RowKeys.inodes(256)), key(RowKeys.chunks(ID)), key(RowKeys.fileSystem(ID)));

    assertThat(MetadataSnapshot.resumeKey(key(RowKeys.chunk(ID, 5, 0)), wanted))
        .isEqualTo(key(RowKeys.chunk(ID, 5, 0)));
    assertBetween(RowKeys.inode(1, 5), RowKeys.inode(255, 5), RowKeys.inodes(256), wanted);
    assertBetween(RowKeys.inode(257, 5), RowKeys.chunk(ID - 1, 5, 0), RowKeys.chunks(ID), wanted);
    assertBetween(
        RowKeys.chunk(ID + 1, 5, 0), RowKeys.fileSystem(ID - 1), RowKeys.fileSystem(ID), wanted);
    assertThat(MetadataSnapshot.resumeKey(key(RowKeys.fileSystem(ID + 1)), wanted)).isNull();
  }

  private static void assertBetween(
      byte[] last, byte[] skipped, byte[] next, List<ByteString> wanted) {
    assertThat(List.of(key(skipped), MetadataSnapshot.resumeKey(key(last), wanted), key(next)))
        .doesNotHaveDuplicates()
        .isSortedAccordingTo(ByteString.unsignedLexicographicalComparator());
  }

  private static ByteString key(byte[] bytes) {
    return ByteString.copyFrom(bytes);
  }

  private static Inode.Builder file(long id) {
    return Inode.newBuilder().setId(id).setType(FileType.REGULAR).setNlink(1);
  }

  private static Extent extent(long slice, int offset) {
    return Extent.newBuilder()
        .setSlice(slice)
        .setChunkOffset(offset)
        .setLength(10)
        .setSliceLength(10)
        .build();
  }

  private void name(String name, Inode.Builder file) {
    put(RowKeys.inode(ID, file.getId()), file);
    put(
        RowKeys.dentry(ID, 1, name.getBytes(StandardCharsets.UTF_8)),
        Dentry.newBuilder().setChild(file.getId()).setType(FileType.REGULAR));
  }

  private TransactionId prepareName(int number, String name, long child) {
    TransactionId id = TransactionId.newBuilder().setHomeGroup(2).setNumber(number).build();
    InsertDentry.Builder insert =
        InsertDentry.newBuilder()
            .setParent(1)
            .setName(ByteString.copyFromUtf8(name))
            .setChild(child)
            .setType(FileType.REGULAR);
    put(
        RowKeys.prepared(id, 0),
        PreparedTransaction.newBuilder()
            .setId(id)
            .setFileSystem(ID)
            .addEffects(Effect.newBuilder().setInsertDentry(insert)));
    return id;
  }

  private void put(byte[] key, MessageLite.Builder value) {
    rows.add(
        BackupRow.newBuilder().setKey(key(key)).setValue(value.build().toByteString()).build());
  }

  private List<DumpEntry> dump() throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    String uuid = UUID.randomUUID().toString();
    try (DumpSnapshotRowStore cut = new DumpSnapshotRowStore(ID, directory)) {
      cut.add(
          rows.stream()
              .filter(row -> cut.prefixes().stream().anyMatch(row.getKey()::startsWith))
              .toList());
      DumpHeader header =
          new DumpHeader(
              "a",
              uuid,
              uuid,
              Timestamp.getDefaultInstance(),
              null,
              0,
              false,
              0,
              0,
              null,
              List.of(),
              null,
              null,
              List.of());
      DumpWriter writer = new DumpWriter(bytes, header);
      new TreeDumper(header, cut.resolveTransactions(), writer::add).write();
      writer.end();
    }
    DumpReader reader = new DumpReader("it", new ByteArrayInputStream(bytes.toByteArray()));
    List<DumpEntry> entries = new ArrayList<>();
    for (DumpEntry entry = reader.next(); entry != null; entry = reader.next()) {
      entries.add(entry);
    }
    return entries;
  }
}
