package io.curvefs.client.pagecache;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.testing.FakeKernel;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.time.Scheduler;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class PageCacheTest {
  private static final InodeId FILE = new InodeId(7);

  private final FakeKernel kernel = new FakeKernel();
  private final PageCache cache = new PageCache(kernel, Scheduler.SYSTEM, 1000);
  private final List<String> sent = new CopyOnWriteArrayList<>();
  private final CompletableFuture<Boolean> stalledRead = new CompletableFuture<>();
  private CachedHandle handle;

  private static Attributes at(long version, long length) {
    return at(FILE, version, length);
  }

  private static Attributes at(InodeId inode, long version, long length) {
    return Attributes.of(
        Inode.newBuilder()
            .setId(inode.value())
            .setType(FileType.REGULAR)
            .setDataVersion(version)
            .setLength(length)
            .build());
  }

  @BeforeEach
  void open() {
    kernel.onDropPages = (inode, from) -> sent.add("drop");
    kernel.onRaiseLength = (inode, length) -> sent.add("raise " + length);
    handle = open(FILE);
  }

  private CachedHandle open(InodeId inode) {
    cache.versions().recordAttributes(at(inode, 1, 10));
    CachedHandle opened = cache.open(inode, at(inode, 1, 10), null);
    cache.opens().record(at(inode, 1, 10));
    return opened;
  }

  private static void append(CachedHandle appender, long end) {
    appender.file().record(state -> state.onWritten(end));
    appender.file().record(state -> state.onDirectWriteReply(end, true));
  }

  private boolean openLowersLength(Attributes now) {
    CachedFile file = cache.open(FILE, now, null).file();
    return file
        .withState(state -> state.onOpenEnding(now.dataVersion(), now.length(), false, () -> false))
        .stream()
        .anyMatch(
            action ->
                action instanceof KernelAction.Attempt attempt
                    && attempt.action().equals(KernelAction.Step.START_RESET));
  }

  @AfterEach
  void close() {
    stalledRead.complete(true);
    cache.close();
  }

  @Test
  void pages_are_dropped_once_between_the_old_and_the_new_length() {
    cache.beforeReply(at(2, 20));
    cache.beforeReply(at(1, 10));
    cache.beforeReply(at(2, 20));
    assertThat(sent).containsExactly("raise 10", "drop", "raise 20");
  }

  @Test
  void local_changes_and_closed_files_cause_no_notifications() {
    handle.file().record(state -> state.onWritten(20));
    cache.beforeReply(at(2, 20)); // overtakes the report of the commit
    cache.changedLocally(FILE, 1, 2);
    cache.changedLocally(FILE, 2, 3);
    cache.beforeReply(at(3, 30));
    cache.release(handle);
    cache.beforeReply(at(4, 40));
    assertThat(sent).isEmpty();
  }

  @Test
  void a_first_open_raises_a_stale_length_and_drops_pages_only_for_other_readers() {
    cache.release(handle);
    cache.open(FILE, at(2, 20), null);
    cache.opens().record(at(2, 20));
    assertThat(sent).containsExactly("raise 20");
    cache.open(FILE, at(2, 20), null);
    cache.opens().record(at(3, 30));
    assertThat(sent).containsExactly("raise 20", "drop", "raise 30");
  }

  @Test
  void a_slow_open_does_not_raise_the_length_after_the_open_of_a_truncated_version() {
    cache.opens().record(at(3, 5));
    cache.opens().record(at(2, 20));
    assertThat(sent).contains("raise 5").doesNotContain("raise 20");
  }

  @Test
  void only_an_open_of_a_truncated_version_beside_other_readers_lowers_the_length() {
    cache.beforeReply(at(2, 20));
    assertThat(openLowersLength(at(1, 10))).isFalse();
    assertThat(openLowersLength(at(3, 20))).isFalse();
    assertThat(openLowersLength(at(4, 5))).isTrue();
    cache.beforeTruncateReply(at(4, 5));
    assertThat(openLowersLength(at(4, 5))).isFalse();
  }

  @Test
  void an_open_lowers_a_length_that_only_a_local_write_has_raised() {
    handle.file().record(state -> state.onWritten(20));
    cache.changedLocally(FILE, 1, 2);
    cache.beforeReply(at(2, 20));
    assertThat(openLowersLength(at(2, 20))).isFalse();
    assertThat(openLowersLength(at(3, 15))).isTrue();
  }

  @Test
  void a_reset_lowers_the_length_but_never_raises_it() throws ErrorCodeException {
    assertThatThrownBy(() -> cache.beforeResetReply(at(2, 20)))
        .isInstanceOf(ErrorCodeException.class);
    assertThat(cache.exposesPadding(at(9, 10))).isFalse();
    assertThat(cache.exposesPadding(at(9, 11))).isTrue();

    cache.beforeResetReply(at(3, 5));

    assertThat(cache.exposesPadding(at(9, 5))).isFalse();
    assertThat(cache.exposesPadding(at(9, 6))).isTrue();
  }

  @Test
  void a_first_open_does_not_undo_a_truncate_that_overtook_it() {
    cache.release(handle);
    cache.versions().recordAttributes(at(3, 0));
    cache.open(FILE, at(2, 20), null);
    cache.opens().record(at(2, 20));
    assertThat(sent).isEmpty();
  }

  /** The kernel would ignore the newer opener's short read, and sendfile would return zeros. */
  @Test
  void an_open_that_a_newer_one_overtook_does_not_invalidate_the_length_again() {
    kernel.onInvalidateAttributes = inode -> sent.add("invalidate");
    cache.versions().refreshLength(cache.open(FILE, at(2, 5), null));
    cache.versions().refreshLength(handle);
    assertThat(sent).containsExactly("invalidate");
  }

  /** The kernel discards a reply that overlaps an append, and would pad the read with zeros. */
  @Test
  void only_the_reply_to_a_truncate_is_known_to_shorten_a_file_with_appends() {
    append(handle, 10);
    cache.beforeReply(at(2, 4));
    assertThatThrownBy(() -> cache.io().onShortRead(handle, 4))
        .isInstanceOf(ErrorCodeException.class);

    append(handle, 10);
    cache.beforeTruncateReply(at(3, 4));
    assertThatNoException().isThrownBy(() -> cache.io().onShortRead(handle, 4));
  }

  /** The kernel discards the reply after a notification, and so drops no page itself. */
  @Test
  void the_padded_page_of_an_inherited_appender_is_dropped_before_the_length_grows() {
    cache.release(handle);
    append(cache.open(FILE, null, null), 10);
    cache.beforeReply(at(2, 20));
    assertThat(sent).containsExactly("drop", "raise 20");
  }

  /** A reply that raised the length could zero the appends that follow it. */
  @Test
  void the_length_of_an_append_is_notified_once_before_a_reply_if_the_file_may_be_read() {
    append(handle, 12);
    cache.beforeReply(at(1, 12));
    assertThat(sent).as("without a second handle").isEmpty();

    cache.open(FILE, at(1, 12), null);
    assertThat(cache.exposesPadding(at(1, 12))).isTrue();
    cache.beforeReply(at(1, 12));
    cache.beforeReply(at(1, 12));

    assertThat(sent).containsExactly("raise 12");
    assertThat(cache.exposesPadding(at(1, 12))).isFalse();
  }

  /** It would block the stat, and could reach the kernel after a truncate. */
  @Test
  void the_length_of_an_append_is_not_notified_behind_a_read_of_the_last_page() {
    cache.open(FILE, at(1, 10), null);
    append(handle, 12);
    kernel.onInvalidateAttributes = inode -> sent.add("discard the reply");

    kernel.isLastPageBeingRead = true;
    cache.beforeReply(at(1, 12));
    assertThat(sent).containsExactly("discard the reply");

    kernel.isLastPageBeingRead = false;
    cache.beforeReply(at(1, 12));
    assertThat(sent).containsExactly("discard the reply", "discard the reply", "raise 12");
  }

  @Test
  void a_listing_leaves_the_length_after_a_moved_append_to_a_lookup() {
    append(handle, 10);
    assertThat(cache.exposesPadding(at(1, 10))).isFalse();
    assertThat(cache.exposesPadding(at(1, 20))).isTrue();
  }

  @Test
  void a_truncate_during_the_drop_is_not_undone() {
    kernel.onDropPages =
        (inode, from) -> {
          sent.add("drop");
          cache.beforeTruncateReply(at(3, 0));
        };
    cache.beforeReply(at(2, 20));
    assertThat(sent).containsExactly("raise 10", "drop");
  }

  @Test
  void behind_a_stalled_read_the_padded_page_still_goes_before_the_length_grows() {
    kernel.onDropPages =
        (inode, from) -> sent.add(from == 0 ? "" + stalledRead.join() : "drop from " + from);
    cache.beforeReply(at(2, 20));
    assertThat(sent).containsExactly("raise 10", "drop from 10", "raise 20");
    assertThat(cache.timeouts()).isOne();
  }

  @Test
  void a_lock_raises_the_length_after_its_drop() {
    cache.invalidate(at(3, 30));
    assertThat(sent).containsExactly("drop", "raise 30");
  }

  @Test
  void stalled_reads_of_other_files_delay_no_drop() {
    kernel.onDropPages =
        (inode, from) -> sent.add(inode.equals(FILE) ? "drop" : "" + stalledRead.join());
    for (int other = 100; other < 110; other++) {
      cache.onWrittenBeforeRestart(new InodeId(other));
    }
    cache.beforeReply(at(2, 20));
    assertThat(sent).containsExactly("raise 10", "drop", "raise 20");
    assertThat(cache.timeouts()).isZero();
  }

  @Test
  void without_opens_evicted_files_share_a_few_threads_and_delay_no_reply() {
    Set<Thread> stalled = ConcurrentHashMap.newKeySet();
    kernel.skipsOpens = true;
    kernel.onDropPages =
        (inode, from) -> {
          if (!inode.equals(FILE)) {
            stalled.add(Thread.currentThread());
            stalledRead.join();
          }
          sent.add("drop");
        };
    for (int other = 100; other < 10_000; other++) {
      cache.versions().recordUnopenedRead(at(new InodeId(other), 1, 10));
    }
    cache.versions().invalidateAll();
    cache.versions().recordUnopenedRead(at(1, 10));
    cache.versions().recordAttributes(at(2, 10));
    cache.beforeReply(at(2, 10));
    assertThat(sent).containsExactly("drop");
    assertThat(stalled).hasSizeLessThanOrEqualTo(4);
  }

  @Test
  void the_reply_that_shortens_a_file_for_an_opener_is_not_discarded() {
    cache.opens().record(at(2, 0));
    cache.beforeReply(at(3, 5));
    assertThat(sent).isEmpty();
  }

  @Test
  void an_append_at_a_length_that_the_kernel_was_offered_waits_for_no_earlier_part() {
    KernelFileState state = new KernelFileState(4096);
    state.onOpen(at(2, 10), new CachedVersions(2, 2, 10));
    state.onReply(at(1, 50)); // an older version, with this mount's appends

    assertThat(state.isEarly(50, 60)).isFalse();
    assertThat(state.isEarly(50 + (1 << 20), 60)).isTrue();
  }
}
