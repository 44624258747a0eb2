package io.curvefs.metaserver.group;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.InodeRanges;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.InodeChange;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.metaserver.session.RecallCounters;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeRange;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import java.util.BitSet;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The leader's cost of revalidation, and the leases that it grants. */
class InodeVersionReaderTest {
  private static final int FILE_SYSTEM = 1;
  private static final int RANGES = 40;
  private static final InodeId FILE = new InodeId(InodeRanges.SIZE + 10);
  private static final SessionId MOUNT = new SessionId(1);

  private long now;
  private int scans;
  private final WriteSet rows = new WriteSet(new MemoryRows());
  private final InodeLeaseTable leases =
      new InodeLeaseTable(
          1, LeasePeriods.DEFAULT, List.of(), () -> now, session -> {}, new RecallCounters());
  private final InodeVersionReader reader = new InodeVersionReader(new CountedRows(), leases);

  private final class CountedRows implements RowView {
    @Override
    public byte @Nullable [] get(byte[] key) {
      throw new AssertionError("a read for a single inode");
    }

    @Override
    public List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit) {
      scans++;
      return rows.scan(prefix, after, limit);
    }

    @Override
    public @Nullable Row lower(byte[] prefix, byte[] key) {
      return rows.lower(prefix, key);
    }
  }

  @BeforeEach
  void createFiles() {
    for (int i = 0; i < RANGES * InodeRanges.SIZE; i++) {
      put(InodeRanges.SIZE + i, 7, 1);
    }
  }

  @Test
  void a_file_with_a_mapped_writer_is_not_revalidated() throws ErrorCodeException {
    leases.setLeasable(new FileKey(FILE_SYSTEM, FILE), false);
    assertThat(reader.read(request(MOUNT, 2).build()).getNotLeasedList())
        .containsExactly(FILE.value());
  }

  @Test
  void a_thousand_mounts_share_one_scan_of_each_range() throws ErrorCodeException {
    for (int mount = 1; mount <= 1000; mount++) {
      ReadReply reply = reader.read(request(new SessionId(mount), RANGES).build());
      assertThat(reply.getNotLeasedList()).isEmpty();
      assertThat(reply.getSerializedSize()).isLessThan(RANGES * 16);
    }
    assertThat(scans).isEqualTo(RANGES);

    leases.begin(FILE_SYSTEM, List.of(FILE));
    for (int mount = 1; mount <= 1000; mount++) {
      assertThat(leases.pendingRecalls(new SessionId(mount)).inodes()).containsExactly(FILE);
    }
  }

  @Test
  void a_change_by_the_same_mount_makes_only_its_range_be_read_again() throws ErrorCodeException {
    reader.read(request(MOUNT, RANGES).build());
    InodeChange change = leases.begin(FILE_SYSTEM, List.of(FILE), MOUNT);
    put(FILE.value(), 8, 1);
    change.end();
    now += LeasePeriods.DEFAULT.cooldown().toNanos();

    ReadReply reply = reader.read(request(MOUNT, RANGES).build());

    assertThat(reply.getVersions(0).getLengthsList()).containsExactly(10, 1, 245);
    assertThat(reply.getVersions(0).getDeltasList()).containsExactly(7L, 1L, -1L);
    assertThat(reader.read(request(MOUNT, RANGES).build())).isEqualTo(reply);
    assertThat(scans).isEqualTo(RANGES + 1);
  }

  @Test
  void a_changing_inode_is_not_leased_but_its_neighbours_are() throws ErrorCodeException {
    leases.begin(FILE_SYSTEM, List.of(FILE));

    assertThat(reader.read(request(MOUNT, 1).build()).getNotLeasedList())
        .containsExactly(FILE.value());
  }

  @Test
  void an_unlinked_inode_has_no_version() throws ErrorCodeException {
    put(FILE.value(), 7, 0);

    assertThat(reader.read(request(MOUNT, 1).build()).getVersions(0).getDeltasList())
        .containsExactly(7L, -7L, 7L);
  }

  @Test
  void an_expired_lease_covers_nothing() throws ErrorCodeException {
    ReadRequest request = request(MOUNT, 1).build();
    now += LeasePeriods.DEFAULT.metadata().toNanos();

    assertThat(reader.read(request).getNotLeasedList()).hasSize(InodeRanges.SIZE);
  }

  @Test
  void too_many_or_unaligned_ranges_are_refused() {
    ReadRequest.Builder unaligned = request(MOUNT, 1);
    unaligned.getGetVersionsBuilder().getRangesBuilder(0).setFirst(3);

    for (ReadRequest.Builder request :
        List.of(unaligned, request(MOUNT, InodeRanges.PER_REQUEST_MAX + 1))) {
      assertThatThrownBy(() -> reader.read(request.build())).hasMessageContaining("aligned ranges");
    }
  }

  private void put(long id, long version, int links) {
    rows.put(
        RowKeys.inode(FILE_SYSTEM, id),
        Inode.newBuilder().setId(id).setVersion(version).setNlink(links));
  }

  private ReadRequest.Builder request(SessionId mount, int ranges) {
    BitSet all = new BitSet();
    all.set(0, InodeRanges.SIZE);
    ReadRequest.Builder request = ReadRequest.newBuilder().setLease(leases.renew(mount).lease());
    request.getTargetBuilder().setFileSystem(FILE_SYSTEM);
    for (long range = 1; range <= ranges; range++) {
      request
          .getGetVersionsBuilder()
          .addRanges(
              InodeRange.newBuilder()
                  .setFirst(range * InodeRanges.SIZE)
                  .setOffsets(ByteString.copyFrom(all.toByteArray())));
    }
    return request;
  }
}
