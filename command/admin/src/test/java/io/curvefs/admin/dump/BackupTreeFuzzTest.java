package io.curvefs.admin.dump;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.BackupRows;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.testing.FuzzTarget;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The input is the rows of a backup, whose tree is walked as a recovery does. */
class BackupTreeFuzzTest extends FuzzTarget {
  private static final int ID = 1;

  @Override
  protected List<byte[]> seeds() {
    return List.of(tree());
  }

  /** Returns a valid tree, with some rows added or replaced. */
  private static byte[] tree(BackupRow... changes) {
    return BackupRows.newBuilder()
        .addRows(inode(1, FileType.DIRECTORY, 0))
        .addRows(inode(2, FileType.DIRECTORY, 0))
        .addRows(inode(3, FileType.REGULAR, 200))
        .addRows(inode(4, FileType.REGULAR, 70 << 20))
        .addRows(dentry(1, "d", 2))
        .addRows(dentry(2, "f", 3))
        .addRows(dentry(2, "g", 4))
        .addRows(chunk(3, DumpFormatTest.piece(0, 10, 7).extent()))
        .addRows(chunk(4, DumpFormatTest.piece(0, 0, 8).extent()))
        .addRows(row(RowKeys.xattr(ID, 3, "user.a".getBytes(UTF_8)), ByteString.EMPTY))
        .addAllRows(List.of(changes))
        .build()
        .toByteArray();
  }

  private static BackupRow inode(long id, FileType type, long length) {
    return row(
        RowKeys.inode(ID, id),
        Inode.newBuilder()
            .setId(id)
            .setType(type)
            .setNlink(1)
            .setLength(length)
            .build()
            .toByteString());
  }

  private static BackupRow dentry(long parent, String name, long child) {
    return row(
        RowKeys.dentry(ID, parent, name.getBytes(UTF_8)),
        Dentry.newBuilder().setChild(child).build().toByteString());
  }

  private static BackupRow chunk(long inode, Extent extent) {
    return row(
        RowKeys.chunk(ID, inode, 0), Chunk.newBuilder().addExtents(extent).build().toByteString());
  }

  private static BackupRow row(byte[] key, ByteString value) {
    return BackupRow.newBuilder().setKey(ByteString.copyFrom(key)).setValue(value).build();
  }

  @Override
  protected boolean parse(byte[] input) {
    try {
      MemoryRows store = new MemoryRows();
      WriteSet rows = new WriteSet(store);
      for (BackupRow row : BackupRows.parseFrom(input).getRowsList()) {
        rows.put(row.getKey().toByteArray(), row.getValue().toByteArray());
      }
      store.write(rows);
      CheckedDump.ofRows(
          DumpFormatTest.HEADER,
          new NamespaceRows(store, ID),
          inodes -> assertThat(inodes).as("visited inodes").isLessThan(input.length));
      return true;
    } catch (IOException e) {
      return false;
    }
  }

  @Test
  void a_directory_that_contains_itself_is_an_error() throws Exception {
    assertThat(accepts(tree(dentry(2, "up", 1)))).isFalse();
  }

  @Test
  void an_impossible_row_is_an_error() throws Exception {
    for (BackupRow row :
        List.of(
            row(RowKeys.inode(ID, 1), ByteString.fromHex("ff")),
            dentry(2, "f", 0),
            row(RowKeys.pendingWrites(ID), ByteString.EMPTY),
            inode(1, FileType.REGULAR, 1),
            inode(3, FileType.REGULAR, 1L << 62),
            chunk(3, Extent.newBuilder().setLength(-1).build()))) {
      assertThat(accepts(tree(row))).as("%s", row).isFalse();
    }
  }
}
