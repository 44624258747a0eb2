package io.curvefs.metaserver.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.LogEntryApplier;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.GetSharedSlices;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ParticipateReply;
import io.curvefs.proto.Slice;
import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;

class RecentClonesTest {
  /** Clones the slice whose id is the log index, into two files. */
  private static final LogEntryApplier<Outcome> MACHINE =
      (entry, index, rows) -> {
        rows.mark();
        for (int inode = 2; inode <= 3; inode++) {
          rows.put(RowKeys.lastSharing(1), ByteBuffer.allocate(8).putLong(index).array());
          rows.put(RowKeys.sharedSlice(1, index, inode), Slice.newBuilder().setId(index));
        }
        return Outcome.getDefaultInstance();
      };

  private final RecentClones clones = new RecentClones();
  private final WriteSet rows = new WriteSet(new NoRows());

  private static final class NoRows implements RowView {
    @Override
    public byte[] get(byte[] key) {
      return null;
    }

    @Override
    public List<Row> scan(byte[] prefix, byte[] after, int limit) {
      return List.of();
    }

    @Override
    public Row lower(byte[] prefix, byte[] key) {
      return null;
    }
  }

  private void apply(long index) {
    clones.recording(MACHINE).apply(LogEntry.getDefaultInstance(), index, rows);
  }

  private ParticipateReply after(long index) {
    return clones.answer(
        rows, GetSharedSlices.newBuilder().setFileSystem(1).setGainedAfter(index).build());
  }

  @Test
  void a_reply_lists_the_gains_of_all_later_entries() {
    apply(3);
    apply(5);
    apply(9);
    assertThat(after(0).getGainedIsComplete()).isTrue();
    assertThat(after(3).getGainedList()).extracting(Slice::getId).containsOnly(5L, 9L);
  }

  @Test
  void an_entry_that_this_replica_did_not_apply_makes_the_reply_incomplete() {
    apply(3);
    MACHINE.apply(LogEntry.getDefaultInstance(), 5, rows);
    assertThat(after(3).getGainedIsComplete()).isFalse();
    apply(9);
    assertThat(after(3).getGainedIsComplete()).isFalse();
    assertThat(after(5).getGainedIsComplete()).isTrue();
  }

  @Test
  void the_oldest_entries_are_forgotten() {
    int last = RecentClones.WEIGHT_MAX / 4;
    for (int index = 1; index <= last; index++) {
      apply(index);
    }
    assertThat(after(1).getGainedIsComplete()).isFalse();
    assertThat(after(last / 2).getGainedIsComplete()).isTrue();
  }
}
