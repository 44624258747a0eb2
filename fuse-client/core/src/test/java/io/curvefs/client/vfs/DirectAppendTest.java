package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.pagecache.OpenReply;
import io.curvefs.client.vfs.FileRequests.Io;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The requests of a descriptor with O_WRONLY | O_APPEND, which bypass the page cache. */
@Timeout(60)
class DirectAppendTest extends OnLocalMount {
  private static final int FLAGS = OpenFlags.WRITE_ONLY | OpenFlags.APPEND;
  private static final int RECORD = 5000;

  private final List<Long> drops = new CopyOnWriteArrayList<>();
  private InodeId file;
  private long appender;

  @BeforeEach
  void create() throws IOException {
    mount.kernel.onDropPages = (inode, from) -> drops.add(from);
    OpenResult created = vfs.handles().createOpen(CALLER, root, name("log"), 0644);
    assertThat(vfs.requests().finishOpen(created, FLAGS).isDirect()).isTrue();
    appender = created.handle();
    file = vfs.handles().inodeOf(appender);
  }

  @AfterEach
  void release() throws IOException {
    vfs.handles().release(appender);
  }

  private int append(int record, int flags) throws IOException {
    Io write = new Io(0, file, appender, (long) record * RECORD, flags, false);
    return vfs.requests().write(write, random(record, RECORD));
  }

  private OpenReply reopen(int flags) throws IOException {
    vfs.handles().release(appender);
    OpenResult opened = vfs.requests().open(file, flags, 1);
    appender = opened.handle();
    return vfs.requests().finishOpen(opened, flags);
  }

  private void cacheSecondPage() throws IOException {
    OpenResult reader = vfs.requests().open(file, OpenFlags.READ_ONLY, 1);
    vfs.requests().finishOpen(reader, OpenFlags.READ_ONLY);
    Io read = new Io(0, file, reader.handle(), 4096, OpenFlags.READ_ONLY, true);
    vfs.requests().read(read, ByteBuffer.allocate(4096));
    vfs.handles().release(reader.handle());
  }

  @Test
  void a_writer_without_readers_causes_no_notification() throws IOException {
    for (int record = 0; record < 6; record += 2) {
      append(record, FLAGS);
      append(record + 1, FLAGS);
      assertThat(reopen(FLAGS).isDirect()).isTrue();
    }
    assertThat(drops).isEmpty();
  }

  @Test
  void a_cached_last_page_is_dropped_once_and_survives_the_open() throws IOException {
    append(0, FLAGS);
    cacheSecondPage();
    assertThat(reopen(FLAGS)).isEqualTo(new OpenReply(true, true));
    append(1, FLAGS);
    append(2, FLAGS);
    assertThat(drops).containsExactly(4096L);
  }

  @Test
  void a_stat_that_overtakes_the_drop_of_a_write_drops_the_page_itself() throws IOException {
    append(0, FLAGS);
    cacheSecondPage();
    mount.kernel.onDropPages =
        (inode, from) -> {
          mount.kernel.onDropPages = (again, offset) -> drops.add(offset);
          try {
            assertThat(vfs.requests().getattr(file).length()).isEqualTo(2 * RECORD);
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        };
    append(1, FLAGS);
    assertThat(drops).containsExactly(4096L);
  }

  /** The read that holds the page may be waiting for the second part. */
  @Test
  void only_the_last_part_of_a_write_waits_for_a_locked_page() throws Exception {
    append(0, FLAGS);
    cacheSecondPage();
    Semaphore unlocked = new Semaphore(0);
    mount.kernel.onDropPages =
        (inode, from) -> {
          drops.add(from);
          unlocked.acquireUninterruptibly();
        };
    int first = (1 << 20) - 48;
    vfs.requests().write(new Io(0, file, appender, RECORD, FLAGS, false), random(1, first));
    Io rest = new Io(0, file, appender, RECORD + first, FLAGS, false);
    FutureTask<Integer> second = new FutureTask<>(() -> vfs.requests().write(rest, random(2, 48)));
    new Thread(second).start();
    WritebackFixture.awaitThat("both parts drop the page", () -> drops.size() == 2);

    assertThat(second.isDone()).isFalse();
    unlocked.release(2);
    second.get();
    assertThat(drops).containsExactly(4096L, 4096L);
  }

  /** Only for such a handle does Linux send the parts of a write one after the other. */
  @ParameterizedTest
  @ValueSource(ints = {OpenFlags.WRITE_ONLY, OpenFlags.READ_WRITE})
  void a_handle_that_appends_with_o_direct_is_direct(int access) throws IOException {
    assertThat(reopen(access | OpenFlags.APPEND | OpenFlags.DIRECT).isDirect()).isTrue();
    assertThat(reopen(access | OpenFlags.DIRECT).isDirect()).isFalse();
  }

  @ParameterizedTest
  @ValueSource(
      ints = {
        FLAGS,
        OpenFlags.READ_WRITE | OpenFlags.APPEND | OpenFlags.DIRECT,
        OpenFlags.WRITE_ONLY | OpenFlags.DIRECT // fcntl(2) has changed the flags
      })
  void a_synchronous_write_is_committed_before_its_reply(int flags) throws IOException {
    append(0, flags);
    assertThat(vfs.dirtyFiles()).isOne();
    append(1, flags | OpenFlags.DATA_SYNC);
    assertThat(vfs.dirtyFiles()).isZero();
  }

  @ParameterizedTest
  @ValueSource(
      ints = {
        FLAGS,
        FLAGS | OpenFlags.DIRECT,
        OpenFlags.READ_WRITE | OpenFlags.APPEND | OpenFlags.DIRECT
      })
  void a_part_that_arrives_early_waits_for_the_one_before_it(int flags) throws Exception {
    FutureTask<Integer> second = new FutureTask<>(() -> append(1, flags));
    Thread thread = new Thread(second);
    thread.start();
    while (thread.getState() != Thread.State.TIMED_WAITING && !second.isDone()) {
      Thread.onSpinWait();
    }
    append(0, flags);
    second.get();
    assertThat(read(vfs, file, 0, RECORD)).isEqualTo(random(0, RECORD));
    assertThat(read(vfs, file, RECORD, RECORD)).isEqualTo(random(1, RECORD));
  }
}
