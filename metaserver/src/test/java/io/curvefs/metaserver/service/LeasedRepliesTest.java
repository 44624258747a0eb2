package io.curvefs.metaserver.service;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.session.RecallCounters;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import java.util.List;
import org.junit.jupiter.api.Test;

class LeasedRepliesTest {
  private static final int FILE_SYSTEM = 2;

  private long now;
  private final InodeLeaseTable leases =
      new InodeLeaseTable(
          1, LeasePeriods.DEFAULT, List.of(), () -> now, session -> {}, new RecallCounters());

  @Test
  void files_of_a_page_that_are_just_being_removed_are_not_leased() {
    MemoryRows rows = new MemoryRows();
    WriteSet written = new WriteSet(rows);
    for (int i = 10; i < 50; i++) {
      Dentry dentry = Dentry.newBuilder().setChild(i).setType(FileType.REGULAR).build();
      Inode inode = Inode.newBuilder().setId(i).setNlink(i == 18 ? 0 : 1).build();
      written.put(RowKeys.dentry(FILE_SYSTEM, 1, ("f" + i).getBytes()), dentry.toByteArray());
      written.put(RowKeys.inode(FILE_SYSTEM, i), inode.toByteArray());
    }
    rows.write(written);
    ReadReply page =
        ReadReply.newBuilder()
            .addAllEntries(
                new NamespaceRows(rows, FILE_SYSTEM).list(InodeId.ROOT, ByteString.EMPTY, 100))
            .build();
    now += LeasePeriods.DEFAULT.metadata().toNanos();
    long lease = leases.renew(new SessionId(5)).lease();

    assertThat(answer(page, lease).getLease()).isEqualTo(lease);
    assertThat(answer(page, lease).getNotLeasedList()).containsExactly(18L);
    assertThat(answer(page, lease + 1)).isEqualTo(page);
  }

  private ReadReply answer(ReadReply page, long lease) {
    ReadRequest request =
        ReadRequest.newBuilder()
            .setTarget(Target.newBuilder().setFileSystem(FILE_SYSTEM))
            .setLease(lease)
            .build();
    return ReadLeaseGranter.lease(leases, request, leases.readTimestamp(), page);
  }
}
