package io.curvefs.metaserver.store;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.TransactionId;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;

/** The key layout outlives every process: these bytes must never change. */
class RowKeysTest {
  private static final byte[] NAME = "n".getBytes(StandardCharsets.UTF_8);
  private static final TransactionId ID =
      TransactionId.newBuilder().setHomeGroup(1).setTerm(2).setNumber(3).build();

  private static String hex(byte[] key) {
    return HexFormat.of().formatHex(key);
  }

  @Test
  void the_layout_is_frozen() {
    assertThat(hex(RowKeys.appliedIndex())).isEqualTo("01");
    assertThat(hex(RowKeys.inode(1, 2))).isEqualTo("10000000010000000000000002");
    assertThat(hex(RowKeys.dentry(1, 2, NAME))).isEqualTo("200000000100000000000000026e");
    assertThat(hex(RowKeys.chunk(1, 2, 3))).isEqualTo("3000000001000000000000000200000003");
    assertThat(hex(RowKeys.sharedSlice(1, 2, 3)))
        .isEqualTo("310000000100000000000000020000000000000003");
    assertThat(hex(RowKeys.lastSharing(1))).isEqualTo("3200000001");
    assertThat(hex(RowKeys.pendingWrite(1, 2, 3)))
        .isEqualTo("360000000100000000000000020000000000000003");
    assertThat(hex(RowKeys.pendingWritesEnabled(1))).isEqualTo("5500000001");
    assertThat(hex(RowKeys.xattr(1, 2, NAME))).isEqualTo("400000000100000000000000026e");
    assertThat(hex(RowKeys.fileLocks(1, 2))).isEqualTo("41000000010000000000000002");
    assertThat(hex(RowKeys.partition(1, 2))).isEqualTo("500000000100000002");
    assertThat(hex(RowKeys.renameLock(1))).isEqualTo("5100000001");
    assertThat(hex(RowKeys.quotaUse(1, 2))).isEqualTo("52000000010000000000000002");
    assertThat(hex(OwnerQuotaKeys.limit(1, QuotaOwners.DEFAULT_USER)))
        .isEqualTo("5b00000001000100000000");
    assertThat(hex(OwnerQuotaKeys.limit(1, QuotaOwners.user(-2))))
        .isEqualTo("5b000000010002fffffffe");
    assertThat(hex(OwnerQuotaKeys.use(1, QuotaOwners.group(7))))
        .isEqualTo("5b00000001010300000007");
    assertThat(hex(RowKeys.recount(1, 2))).isEqualTo("53000000010000000000000002");
    assertThat(hex(RowKeys.garbage(1, 2, 3)))
        .isEqualTo("600000000100000000000000020000000000000003");
    assertThat(hex(RowKeys.bitmapSegment(1, 2))).isEqualTo("61000000010000000000000002");
    assertThat(hex(RowKeys.heldBlockGroup(1, 2))).isEqualTo("62000000010000000000000002");
    assertThat(hex(RowKeys.reservation(1, 2, 3))).isEqualTo("6300000001000000020000000000000003");
    assertThat(hex(RowKeys.quarantine(1, 2, 3)))
        .isEqualTo("640000000100000000000000020000000000000003");
    assertThat(hex(RowKeys.pendingTruncation(1, 2))).isEqualTo("65000000010000000000000002");
    assertThat(hex(RowKeys.withheld(1))).isEqualTo("64000000010000000000000000");
    assertThat(hex(RowKeys.writeIntent(1, 2, 3))).isEqualTo("6800000001000000000000000200000003");
    assertThat(hex(RowKeys.orphan(1, 2))).isEqualTo("70000000010000000000000002");
    assertThat(hex(RowKeys.trashedName(1, 2, NAME, 3)))
        .isEqualTo("710000000100000000000000026e000000000000000003");
    assertThat(hex(RowKeys.trashDeadline(1, 2, 3)))
        .isEqualTo("7a" + "00000001" + "0000000000000002" + "0000000000000003");
    assertThat(hex(RowKeys.trashUsage(1, 2, 3)))
        .isEqualTo("7b" + "00000001" + "0000000000000000" + "00000003");
    assertThat(hex(RowKeys.trashedTime(1, 2, 3)))
        .isEqualTo("720000000100000000000000020000000000000003");
    assertThat(hex(RowKeys.session(1))).isEqualTo("8000000001");
    assertThat(hex(RowKeys.slot(1, 2))).isEqualTo("810000000100000002");
    assertThat(hex(RowKeys.expiredSession(1))).isEqualTo("8200000001");
    assertThat(hex(RowKeys.prepared(ID, 4)))
        .isEqualTo("90000000010000000000000002000000000000000300000004");
    assertThat(hex(RowKeys.lock(new byte[] {7}))).isEqualTo("9107");
    assertThat(hex(RowKeys.decision(ID))).isEqualTo("920000000100000000000000020000000000000003");
    assertThat(hex(RowKeys.cluster())).isEqualTo("a0");
    assertThat(hex(RowKeys.server(1))).isEqualTo("a100000001");
    assertThat(hex(RowKeys.group(1))).isEqualTo("a200000001");
    assertThat(hex(RowKeys.fileSystem(1))).isEqualTo("a300000001");
    assertThat(hex(RowKeys.liveSession(1))).isEqualTo("a400000001");
    assertThat(hex(RowKeys.endedSession(1))).isEqualTo("a500000001");
    assertThat(hex(RowKeys.cacheCluster("n"))).isEqualTo("a66e");
    assertThat(hex(RowKeys.assignedBlockGroup(1, 2))).isEqualTo("a7000000010000000000000002");
    assertThat(hex(RowKeys.grownBlockGroup(1, 2))).isEqualTo("a8000000010000000000000002");
    assertThat(hex(RowKeys.volumeAllotment(1, 2))).isEqualTo("a90000000100000002");
    assertThat(hex(RowKeys.replicaMove(1))).isEqualTo("aa00000001");
  }

  @Test
  void fields_are_read_back_from_keys() {
    assertThat(RowKeys.nameOf(RowKeys.dentry(1, 2, NAME))).isEqualTo(NAME);
    assertThat(RowKeys.inodeOf(RowKeys.chunk(1, 2, 3))).isEqualTo(2);
    assertThat(RowKeys.fileSystemOf(RowKeys.chunk(1, 2, 3))).isEqualTo(1);
    assertThat(RowKeys.chunkIndexOf(RowKeys.chunk(1, 2, 3))).isEqualTo(3);
    assertThat(RowKeys.inodeOfSharedSlice(RowKeys.sharedSlice(1, 2, 3))).isEqualTo(3);
    assertThat(RowKeys.numberOf(RowKeys.session(9))).isEqualTo(9);
    assertThat(RowKeys.addressOf(RowKeys.bitmapSegment(1, 2))).isEqualTo(2);
    assertThat(RowKeys.addressOf(RowKeys.reservation(1, 2, 3))).isEqualTo(3);
    assertThat(RowKeys.addressOf(RowKeys.quarantine(1, 2, 3))).isEqualTo(3);
    assertThat(RowKeys.quarantineNumberOf(RowKeys.quarantine(1, 2, 3))).isEqualTo(2);
    assertThat(RowKeys.addressOf(RowKeys.assignedBlockGroup(1, 2L << 48))).isEqualTo(2L << 48);
    assertThat(RowKeys.inodeOfTrashed(RowKeys.trashedName(1, 2, NAME, 3))).isEqualTo(3);
    assertThat(RowKeys.inodeOfTrashed(RowKeys.trashedTime(1, 2, 3))).isEqualTo(3);
    assertThat(RowKeys.timeOfTrashed(RowKeys.trashedTime(1, 2, 3))).isEqualTo(2);
  }

  @Test
  void the_end_of_a_prefix_is_found_behind_negative_numbers_too() {
    assertThat(hex(RowKeys.prefixEnd(RowKeys.reservations(1, 2)))).isEqualTo("630000000100000003");
    assertThat(hex(RowKeys.prefixEnd(RowKeys.reservations(1, -1)))).isEqualTo("6300000002");
  }
}
