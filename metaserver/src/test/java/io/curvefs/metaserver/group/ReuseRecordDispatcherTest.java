package io.curvefs.metaserver.group;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.state.ReuseRecords;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.StoredReuseRecord;
import io.curvefs.proto.SyncReuse;
import io.curvefs.proto.SyncReuseReply;
import io.curvefs.space.ReuseSlot;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class ReuseRecordDispatcherTest {
  private static final long TERM = 7;
  private static final Duration QUARANTINE = Duration.ofSeconds(60);
  private static final ByteString KEY = ByteString.copyFromUtf8("row");

  private long nanos;
  private final ReuseRecordDispatcher records = new ReuseRecordDispatcher(TERM, () -> nanos);

  private SyncReuseReply sync(int session, SyncReuse.Builder step) {
    return records.sync(
        new ReuseRecordDispatcher.Turn(
            step.addVolumes(1).build(), session, new ReuseSlot(0), QUARANTINE),
        new MemoryRows(),
        1);
  }

  private boolean isRecorded() {
    return records.record(1, KEY, new ReuseRecords.Released(5, 1, 100, 0));
  }

  private static SyncReuse.Builder read(long term) {
    return SyncReuse.newBuilder()
        .setTerm(term)
        .addRead(StoredReuseRecord.newBuilder().setVolume(1));
  }

  private static SyncReuse.Builder written(SyncReuseReply reply) {
    return SyncReuse.newBuilder().setTerm(TERM).addAllWritten(reply.getToWriteList());
  }

  @Test
  void nothing_is_read_or_written_until_a_row_waits() {
    assertThat(sync(1, SyncReuse.newBuilder()).getToReadList()).isEmpty();
    assertThat(records.onPoll(true)).isFalse();

    assertThat(isRecorded()).isFalse();
    assertThat(records.onPoll(true)).isTrue();
    assertThat(sync(1, read(TERM - 1)).getToReadList()).as("may be outdated").containsExactly(1);
    SyncReuseReply write = sync(1, read(TERM));
    assertThat(isRecorded()).isFalse();

    assertThat(sync(1, written(write)).getToWriteList()).isEmpty();
    assertThat(isRecorded()).isTrue();
    assertThat(records.onPoll(true)).isFalse();
  }

  @Test
  void the_write_of_a_dead_mount_passes_to_another_once_it_cannot_start_any_more() {
    assertThat(isRecorded()).isFalse();
    SyncReuseReply first = sync(1, read(TERM));
    assertThat(sync(2, SyncReuse.newBuilder()).getToWriteList()).isEmpty();

    nanos += QUARANTINE.toNanos() / 2 + 1;
    assertThat(sync(0, SyncReuse.newBuilder()).getToWriteList()).as("read-only").isEmpty();
    SyncReuseReply second = sync(2, SyncReuse.newBuilder());
    assertThat(second.getToWriteList()).hasSize(1).isEqualTo(first.getToWriteList());

    sync(1, written(first));
    assertThat(isRecorded()).as("the second is still writing").isFalse();
    sync(2, written(second));
    assertThat(isRecorded()).isTrue();
  }

  @Test
  void records_are_skipped_only_while_all_writers_are_of_the_previous_release() {
    assertThat(records.hasOnlyOlderMounts()).isFalse();
    var unused = records.onPoll(false);
    assertThat(records.hasOnlyOlderMounts()).isTrue();
    unused = records.onPoll(true);
    assertThat(records.hasOnlyOlderMounts()).isFalse();
  }

  @Test
  void a_volume_is_unreachable_only_once_a_client_has_come_without_it() {
    assertThat(records.isUnreachable(2)).isFalse();
    sync(1, SyncReuse.newBuilder());
    assertThat(records.isUnreachable(1)).isFalse();
    assertThat(records.isUnreachable(2)).isTrue();
  }
}
