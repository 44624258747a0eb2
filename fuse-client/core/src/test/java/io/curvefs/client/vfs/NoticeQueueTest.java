package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.ChangeNotice;
import io.curvefs.runtime.time.Scheduler;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class NoticeQueueTest {
  private static final int STALLED_FILES = 10;

  private static ChangeNotice check(long inode) {
    return ChangeNotice.newBuilder().setInode(inode).setUnknown(true).build();
  }

  @Test
  void files_with_stalled_reads_do_not_keep_another_file_stale() throws Exception {
    CompletableFuture<Boolean> reads = new CompletableFuture<>();
    NoticeQueue queue =
        new NoticeQueue(
            Scheduler.SYSTEM,
            notice -> {
              if (notice.getInode() <= STALLED_FILES) {
                reads.join();
              }
            });
    CompletableFuture<?> stalled = null;
    for (int inode = 1; inode <= STALLED_FILES; inode++) {
      stalled = queue.add(check(inode), false);
    }

    queue.add(check(STALLED_FILES + 1), false).get(1, TimeUnit.MINUTES);

    assertThat(stalled).isNotDone();
    reads.complete(true);
    stalled.get(1, TimeUnit.MINUTES);
  }
}
