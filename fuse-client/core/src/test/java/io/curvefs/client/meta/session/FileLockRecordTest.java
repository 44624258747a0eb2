package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.session.FileLockRecord.HandleLock;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileLock;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Test;

class FileLockRecordTest {
  /** Workers of later releases must read this. */
  private static final String GOLDEN =
      "0500000000000000 0100000000000000 01000000"
          + " 0100000000000000 0200000000000000 0300000000000000 0400000000000000"
          + " 06000000 07000000 02000000 00000000"
          + " ffffffffffffffff 0000000000000000 ffffffffffffff7f 0000000000000000"
          + " 00000000 00000000 01000000 01000000";

  private static final HandleLock HELD =
      new HandleLock(
          FileLock.newBuilder()
              .setOwner(1)
              .setFirst(2)
              .setLast(3)
              .setSession(6)
              .setPid(7)
              .setType(FileLock.Type.EXCLUSIVE)
              .build(),
          4);
  private static final HandleLock PENDING =
      new HandleLock(
          FileLock.newBuilder()
              .setOwner(-1)
              .setLast(Long.MAX_VALUE)
              .setType(FileLock.Type.SHARED)
              .setFlock(true)
              .build(),
          0);

  private final MountState state = MountState.inMemory();
  private final FileLockRecord file = new FileLockRecord(state, new InodeId(5));
  private final byte[] golden = HexFormat.of().parseHex(GOLDEN.replace(" ", ""));

  @Test
  void the_format_is_frozen() {
    file.save(List.of(HELD), PENDING);

    MountState next = state.afterCrash();
    assertThat(next.inherited(RecordKind.FILE_LOCKS).get(0).bytes()).isEqualTo(golden);
    FileLockRecord inherited = FileLockRecord.inherit(next).iterator().next();
    assertThat(inherited.held()).containsExactly(HELD);
    assertThat(inherited.pending()).isEqualTo(PENDING);
  }

  @Test
  void of_two_records_that_a_kill_has_left_the_newer_counts() {
    file.save(List.of(HELD), PENDING);
    file.save(List.of(HELD), null);
    state.addBytes(RecordKind.FILE_LOCKS, golden);

    MountState next = state.afterCrash();
    assertThat(FileLockRecord.inherit(next).iterator().next().pending()).isNull();
    assertThat(next.inherited(RecordKind.FILE_LOCKS)).hasSize(1);
  }
}
