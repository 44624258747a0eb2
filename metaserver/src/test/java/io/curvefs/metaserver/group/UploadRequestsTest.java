package io.curvefs.metaserver.group;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.AwaitUploads;
import io.curvefs.proto.JournalMark;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class UploadRequestsTest {
  private static final int FILE_SYSTEM = 1;
  private static final long SECOND = Duration.ofSeconds(1).toNanos();
  private static final List<Long> WRITERS = List.of(7L, 8L);
  private static final AwaitUploads.File FILE = file(100, 7);

  private final AtomicLong now = new AtomicLong();
  private final UploadRequests requests = new UploadRequests(now::get);

  private static AwaitUploads.File file(long inode, long writer) {
    return AwaitUploads.File.newBuilder()
        .setInode(inode)
        .addMarks(JournalMark.newBuilder().setWriter(writer).setSequence(1))
        .build();
  }

  private List<AwaitUploads.File> poll() {
    return requests.take(FILE_SYSTEM, WRITERS, requests.await(FILE_SYSTEM, WRITERS));
  }

  @Test
  void a_poll_ends_only_with_a_request_for_its_writers_and_file_system() {
    CompletableFuture<Boolean> poll = requests.await(FILE_SYSTEM, WRITERS);
    requests.add(FILE_SYSTEM, file(100, 9));
    requests.add(FILE_SYSTEM + 1, FILE);
    assertThat(poll).isNotDone();

    requests.add(FILE_SYSTEM, FILE);
    assertThat(poll).isDone();
    requests.add(FILE_SYSTEM, file(101, 8));

    assertThat(requests.take(FILE_SYSTEM, WRITERS, poll)).containsExactly(FILE, file(101, 8));
    assertThat(requests.await(FILE_SYSTEM, WRITERS)).isNotDone();
  }

  @Test
  void a_request_between_two_polls_ends_the_second_at_once() {
    requests.add(FILE_SYSTEM, FILE);

    assertThat(requests.await(FILE_SYSTEM, WRITERS)).isDone();
  }

  @Test
  void a_repeated_request_is_delivered_once_a_second() {
    requests.add(FILE_SYSTEM, FILE);
    assertThat(poll()).containsExactly(FILE);

    now.set(SECOND - 1);
    requests.add(FILE_SYSTEM, FILE);
    assertThat(poll()).isEmpty();

    now.set(SECOND);
    requests.add(FILE_SYSTEM, FILE);
    assertThat(poll()).containsExactly(FILE);
  }

  @Test
  void a_reader_without_a_shared_cache_does_not_hide_one_that_has_it() {
    AwaitUploads.File cached = FILE.toBuilder().setSharedCache(3).build();
    requests.add(FILE_SYSTEM, FILE);
    requests.add(FILE_SYSTEM, cached);

    assertThat(poll()).containsExactly(FILE, cached);
  }

  @Test
  void requests_that_no_writer_takes_do_not_accumulate() {
    requests.add(FILE_SYSTEM, FILE);
    now.set(SECOND);
    requests.add(FILE_SYSTEM, file(101, 7));

    assertThat(poll()).containsExactly(file(101, 7));
  }

  @Test
  void a_poll_that_was_sent_again_leaves_the_requests_to_its_retry() {
    CompletableFuture<Boolean> abandoned = requests.await(FILE_SYSTEM, WRITERS);
    CompletableFuture<Boolean> retry = requests.await(FILE_SYSTEM, WRITERS);
    requests.add(FILE_SYSTEM, FILE);

    assertThat(requests.take(FILE_SYSTEM, WRITERS, abandoned)).isEmpty();
    assertThat(retry).isDone();
    assertThat(requests.take(FILE_SYSTEM, WRITERS, retry)).containsExactly(FILE);
  }
}
