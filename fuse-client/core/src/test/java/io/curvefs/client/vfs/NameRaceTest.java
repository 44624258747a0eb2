package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.testing.Crowd;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** 100 requests race for one name, with no kernel to serialize them. */
@Timeout(240)
class NameRaceTest extends OnLocalMount {
  private static final int CONTENDERS = 100;

  /** Leaves out the entries that finish a transaction, which are written in the background. */
  private static double entries() {
    return Stream.of("MUTATION", "PREPARE")
        .mapToDouble(kind -> cluster.counted("curvefs.raft.entries", "kind", kind))
        .sum();
  }

  private static void race(ErrorCode loss, int entriesMax, Crowd.Request request) throws Exception {
    double before = entries();
    AtomicInteger winners = new AtomicInteger();
    CountDownLatch ready = new CountDownLatch(Crowd.THREADS);
    Crowd.make(
        CONTENDERS,
        i -> {
          ready.countDown();
          ready.await();
          try {
            request.make(i);
            winners.incrementAndGet();
          } catch (ErrorCodeException e) {
            assertThat(e.errorCode()).isEqualTo(loss);
          }
        });
    assertThat(winners.get()).isOne();
    assertThat(entries() - before).isBetween(1.0, (double) entriesMax);
  }

  @Test
  void losers_of_a_race_for_a_directory_write_no_entries() throws Exception {
    EntryOperations entries = vfs.entries();
    for (int round = 0; round < 6; round++) { // directories are placed in different groups
      race(
          ErrorCode.EEXIST,
          6,
          i -> entries.make(CALLER, root, name("a"), FileType.DIRECTORY, 0755, 0));
      race(ErrorCode.ENOENT, 6, i -> entries.removeDirectory(root, name("a")));
    }
  }

  @Test
  void losers_of_a_race_for_a_file_write_no_entries() throws Exception {
    EntryOperations entries = vfs.entries();
    Crowd.make(
        CONTENDERS, i -> entries.make(CALLER, root, name("t" + i), FileType.REGULAR, 0644, 0));
    race(
        ErrorCode.EEXIST, 1, i -> entries.make(CALLER, root, name("a"), FileType.REGULAR, 0644, 0));
    InodeId file = vfs.paths().child(root, name("a"));
    race(ErrorCode.EEXIST, 1, i -> entries.link(file, root, name("b")));
    race(ErrorCode.EEXIST, 1, i -> entries.symlink(CALLER, root, name("c"), name("a")));
    race(ErrorCode.EEXIST, 1, i -> entries.renameNoReplace(root, name("t" + i), root, name("d")));
    race(ErrorCode.ENOENT, 1, i -> entries.rename(root, name("d"), root, name("e" + i)));
    race(ErrorCode.ENOENT, 1, i -> entries.unlink(root, name("b")));
    entries.rename(root, name("a"), root, name("a")); // must not wait for itself
  }
}
