package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class OpenFileLengthsTest {
  private static final InodeId FILE = new InodeId(7);

  private final KernelCacheTracker tracker = new KernelCacheTracker(1000);
  private final OpenFileLengths lengths = tracker.lengths();
  private final List<String> sent = new ArrayList<>();
  private BooleanSupplier awaitDropped = () -> true;

  private static Attributes at(long version, long length) {
    return Attributes.of(
        Inode.newBuilder()
            .setId(FILE.value())
            .setType(FileType.REGULAR)
            .setDataVersion(version)
            .setLength(length)
            .build());
  }

  @BeforeEach
  void open() {
    lengths.setKernel(
        new OpenFileLengths.Kernel(
            inode -> sent.add("drop"),
            () -> awaitDropped.getAsBoolean(),
            (inode, length) -> sent.add("raise " + length)));
    tracker.recordAttributes(at(1, 10));
    lengths.add(FILE);
    tracker.recordOpen(at(1, 10));
  }

  @Test
  void pages_are_dropped_once_between_the_old_and_the_new_length() {
    lengths.beforeReply(at(2, 20));
    lengths.beforeReply(at(1, 10));
    lengths.beforeReply(at(2, 20));
    assertThat(sent).containsExactly("raise 10", "drop", "raise 20");
  }

  @Test
  void local_changes_and_closed_files_cause_no_notifications() {
    lengths.onWritten(FILE, 20);
    lengths.beforeReply(at(2, 20)); // overtakes the report of the commit
    tracker.changedLocally(FILE, 2);
    tracker.changedLocally(FILE, 3);
    lengths.beforeReply(at(3, 30));
    lengths.remove(FILE);
    lengths.beforeReply(at(4, 40));
    assertThat(sent).isEmpty();
  }

  @Test
  void a_first_open_raises_a_stale_length_and_drops_pages_only_for_other_readers() {
    lengths.remove(FILE);
    lengths.add(FILE);
    tracker.recordOpen(at(2, 20));
    assertThat(sent).containsExactly("raise 20");
    lengths.add(FILE);
    tracker.recordOpen(at(3, 30));
    assertThat(sent).containsExactly("raise 20", "drop", "raise 30");
  }

  @Test
  void a_first_open_does_not_undo_a_truncate_that_overtook_it() {
    lengths.remove(FILE);
    tracker.recordAttributes(at(3, 0));
    lengths.add(FILE);
    tracker.recordOpen(at(2, 20));
    assertThat(sent).isEmpty();
  }

  @Test
  void a_truncate_during_the_drop_is_not_undone() {
    awaitDropped =
        () -> {
          lengths.onTruncated(at(3, 0));
          return true;
        };
    lengths.beforeReply(at(2, 20));
    assertThat(sent).containsExactly("raise 10", "drop");
  }

  @Test
  void after_a_timeout_only_an_open_or_a_lock_raises_the_length() {
    awaitDropped = () -> false;
    lengths.beforeReply(at(2, 20));
    assertThat(sent).containsExactly("raise 10", "drop");
    tracker.recordOpen(at(2, 20));
    tracker.recordInvalidation(at(3, 30));
    assertThat(sent).containsExactly("raise 10", "drop", "raise 20", "raise 30");
  }

  @Test
  void the_reply_that_shortens_a_file_for_an_opener_is_not_discarded() {
    tracker.recordOpen(at(2, 0));
    lengths.beforeReply(at(3, 5));
    assertThat(sent).isEmpty();
  }
}
