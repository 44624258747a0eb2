package io.curvefs.metaserver.service;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListDirectory;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.UsageRecord;
import io.curvefs.runtime.time.WallClock;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

class DirectoryPageReaderTest {
  private final MemoryRows rows = new MemoryRows();
  private Instant now = Instant.EPOCH;
  private final DirectoryPageReader reader = new DirectoryPageReader(() -> WallClock.of(now));

  private void apply(int index, int directoryVersion) {
    WriteSet changes = new WriteSet(rows);
    changes.put(RowKeys.appliedIndex(), ByteBuffer.allocate(8).putLong(index).array());
    changes.put(
        RowKeys.inode(1, 1),
        Inode.newBuilder()
            .setType(FileType.DIRECTORY)
            .setEntries(300)
            .setVersion(directoryVersion));
    for (int child = 2; child < 302; child++) {
      changes.put(
          RowKeys.dentry(1, 1, ByteString.copyFromUtf8("f" + child).toByteArray()),
          Dentry.newBuilder().setChild(child));
      changes.put(RowKeys.inode(1, child), Inode.newBuilder().setVersion(index));
    }
    rows.write(changes);
  }

  private ReadReply read(int limit, boolean optional, boolean leased) throws ErrorCodeException {
    ListDirectory list =
        ListDirectory.newBuilder()
            .setInode(1)
            .setLimit(limit)
            .setAttributesOptional(optional)
            .build();
    return reader.read(new NamespaceRows(rows, 1), list, () -> leased);
  }

  @Test
  void a_page_is_scanned_once_until_its_rows_may_have_changed() throws ErrorCodeException {
    apply(1, 1);
    ReadReply names = read(256, true, false);
    ReadReply attributes = read(256, true, true);
    assertThat(read(256, true, true)).isSameAs(attributes);
    apply(2, 1);
    assertThat(read(256, true, false)).isSameAs(names);
    assertThat(read(256, true, true)).isNotEqualTo(attributes);
    apply(3, 2);
    assertThat(read(256, true, false)).isNotEqualTo(names);
  }

  @Test
  void a_recent_directory_that_many_hosts_list_omits_optional_attributes()
      throws ErrorCodeException {
    apply(1, 1);
    for (int host = 0; host < 100; host++) {
      assertThat(read(256, true, true).getNamesOnly()).isEqualTo(host >= 16);
    }
    assertThat(read(256, false, true).getNamesOnly()).isFalse();
    now = now.plusSeconds(601);
    assertThat(read(256, true, true).getNamesOnly()).isFalse();
  }

  @Test
  void a_summed_page_lists_only_what_the_client_must_follow_and_its_last_entry()
      throws ErrorCodeException {
    apply(1, 1);
    WriteSet changes = new WriteSet(rows);
    for (int child = 2; child < 302; child++) {
      changes.put(
          RowKeys.inode(1, child),
          Inode.newBuilder()
              .setType(FileType.REGULAR)
              .setNlink(child == 100 ? 2 : 1)
              .setUid(child < 10 ? 7 : 8)
              .setLength(10)
              .setAtime(Timestamp.newBuilder().setSeconds(child)));
    }
    changes.put(
        RowKeys.dentry(1, 1, ByteString.copyFromUtf8("f101").toByteArray()),
        Dentry.newBuilder().setChild(101).setType(FileType.DIRECTORY));
    changes.delete(RowKeys.inode(1, 102)); // as if it were in another group
    rows.write(changes);
    ReadReply cached = read(300, false, false);
    ListDirectory.Builder list = ListDirectory.newBuilder().setInode(1).setLimit(300);
    list.getSumBuilder().setUnreadBefore(5);

    ReadReply page = reader.read(new NamespaceRows(rows, 1), list.build(), () -> false);

    assertThat(page.getEntriesList())
        .extracting(entry -> entry.getName().toStringUtf8())
        .containsExactly("f100", "f101", "f102", "f99");
    assertThat(page.getUsageList())
        .extracting(
            UsageRecord::getUid,
            UsageRecord::getFiles,
            UsageRecord::getBytes,
            UsageRecord::getUnreadFiles)
        .containsExactlyInAnyOrder(tuple(7, 8L, 80L, 3L), tuple(8, 288L, 2880L, 0L));
    assertThat(read(300, false, false)).isSameAs(cached);
  }

  @Test
  void only_a_large_unleased_directory_omits_optional_attributes() throws ErrorCodeException {
    apply(1, 1);
    assertThat(read(256, true, false).getEntriesList())
        .allMatch(entry -> entry.getInode().isEmpty());
    for (ReadReply reply :
        List.of(read(300, true, false), read(256, false, false), read(256, true, true))) {
      assertThat(reply.getEntriesList()).noneMatch(entry -> entry.getInode().isEmpty());
    }
  }
}
