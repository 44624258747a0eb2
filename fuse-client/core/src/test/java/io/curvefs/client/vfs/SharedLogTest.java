package io.curvefs.client.vfs;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.google.common.primitives.Bytes;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.RecentAppends;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.slice.ChunkLayout;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.slf4j.LoggerFactory;

/** Two mounts append to one file. {@link #mount} has a journal, and {@link #other} has none. */
class SharedLogTest extends WritebackFixture {
  private InodeId file;

  /** A descriptor with O_WRONLY | O_APPEND. */
  private final class Appender {
    final LocalMount where;
    final long handle;

    Appender(LocalMount where) throws IOException {
      this.where = where;
      where.namespace.freshAttributes(file);
      where.vfs.attributes().get(file); // the lookup
      this.handle = where.vfs.handles().open(file, OpenMode.APPEND).handle();
    }

    void append(byte[] data) throws IOException {
      append(data, where.vfs.writes().lastLength(handle));
    }

    void append(byte[] data, long kernelLength) throws IOException {
      int flags = OpenFlags.WRITE_ONLY | OpenFlags.APPEND;
      FileRequests.Io write = new FileRequests.Io(0, file, handle, kernelLength, flags, false);
      where.vfs.requests().write(write, ByteBuffer.wrap(data));
    }

    void append(String text) throws IOException {
      append(text.getBytes(UTF_8));
    }

    void commit() throws IOException {
      where.data.find(file).drain();
    }

    void close() throws IOException {
      where.vfs.writes().flushOnClose(handle);
      where.vfs.handles().release(handle);
    }
  }

  @BeforeEach
  void create() throws IOException {
    file = write("log", new byte[0]);
  }

  private String text(LocalMount where) throws IOException {
    return new String(read(where, file), UTF_8);
  }

  private void assertEndsWith(long offset, byte[]... parts) throws IOException {
    byte[] expected = Bytes.concat(parts);
    assertThat(lengthElsewhere(file)).isEqualTo(offset + expected.length);
    for (LocalMount where : List.of(mount, other)) {
      assertThat(Arrays.mismatch(read(where, file, offset, expected.length), expected))
          .isEqualTo(-1);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void appends_at_the_same_offset_follow_each_other(boolean lateOneHasJournal) throws Exception {
    Appender late = new Appender(lateOneHasJournal ? mount : other);
    Appender early = new Appender(lateOneHasJournal ? other : mount);
    late.append("late 1\n");
    early.append("early 1\n");
    early.commit();
    late.append("late 2\n");
    late.commit();
    early.append("early 2\n");
    early.close();
    late.close();

    assertThat(text(other)).isEqualTo(text(mount)).isEqualTo("early 1\nlate 1\nlate 2\nearly 2\n");
  }

  @Test
  void an_open_sees_closed_lines_of_others_despite_its_own_dirty_ones() throws Exception {
    Appender dirty = new Appender(other);
    dirty.append("dirty line\n");
    Appender closed = new Appender(mount);
    closed.append("closed\n");
    closed.commit();
    closed.close();

    assertThat(text(other)).isEqualTo("closed\ndirty line\n");
  }

  @Test
  void a_follower_reads_only_placed_lines_and_costs_one_commit_for_each_read() throws Exception {
    Appender own = new Appender(other);
    long follower = other.vfs.handles().open(file, OpenMode.READ).handle();
    own.append("own\n");
    Appender unnoticed = new Appender(mount);
    unnoticed.append("unnoticed\n");
    unnoticed.commit();

    ByteBuffer seen = ByteBuffer.allocate(100);
    other.vfs.reads().read(follower, 0, seen);
    assertThat(UTF_8.decode(seen.flip()).toString()).isEqualTo("unnoticed\nown\n");
    own.append("later\n");
    assertThat(other.vfs.reads().read(follower, 0, ByteBuffer.allocate(14))).isEqualTo(14);
    assertThat(other.requests("COMMIT")).isOne();
  }

  @Test
  void a_short_page_is_retried_while_appends_keep_a_truncated_length_in_the_kernel()
      throws Exception {
    Appender writer = new Appender(other);
    long follower = other.vfs.handles().open(file, OpenMode.READ).handle();
    writer.append("rotated\n");
    writer.commit();
    writer.append("kept\n");
    mount.vfs.attributes().set(set(file).setLength(0));
    writer.commit();
    writer.append("new\n".getBytes(UTF_8), 13);

    assertThatThrownBy(() -> other.vfs.reads().readPages(follower, 0, ByteBuffer.allocate(4096)))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EINTR));
    ByteBuffer page = ByteBuffer.allocate(4096);
    other.vfs.reads().readPages(follower, 0, page);
    assertThat(page.position()).isEqualTo(9);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void an_open_after_a_truncation_spares_its_reader_the_retry(boolean isCommitted)
      throws Exception {
    Appender writer = new Appender(other);
    writer.append("rotated\n");
    writer.commit();
    writer.append("kept\n");
    openReader(other);
    assertThat(other.requests("COMMIT")).isOne();
    mount.vfs.attributes().set(set(file).setLength(0));
    if (isCommitted) {
      writer.commit();
    }
    writer.append("new\n".getBytes(UTF_8), 13);

    ByteBuffer page = ByteBuffer.allocate(4096);
    other.vfs.reads().readPages(openReader(other), 0, page);
    assertThat(UTF_8.decode(page.flip()).toString()).isEqualTo("kept\nnew\n");
  }

  private long openReader(LocalMount where) throws IOException {
    OpenResult opened = where.vfs.handles().open(file, OpenMode.READ);
    where.vfs.requests().finishOpen(opened, OpenFlags.READ_ONLY);
    return opened.handle();
  }

  @Test
  void a_logger_that_seeks_to_the_end_commits_nothing() throws Exception {
    Appender writer = new Appender(other);
    writer.append("line\n");

    assertThat(other.vfs.requests().getattrForRead(file, writer.handle).length()).isEqualTo(5);
    assertThat(other.requests("COMMIT")).isZero();
  }

  /** A drop would wait for the page that the follower's read has locked. */
  @Test
  void a_follower_that_waits_for_the_store_does_not_hold_up_the_writer() throws Exception {
    AtomicInteger drops = new AtomicInteger();
    Appender writer = new Appender(mount);
    mount.data.find(file).setBypassesJournal(true);
    objects.hold(Operation.PUT);
    writer.append(random(1, 70_000));
    long follower = mount.vfs.handles().open(file, OpenMode.READ).handle();
    mount.kernel.onDropPages = (inode, from) -> drops.incrementAndGet();
    ByteBuffer page = ByteBuffer.allocate(4096);
    FileRequests.Io read =
        new FileRequests.Io(1, file, follower, 17 * 4096, OpenFlags.READ_ONLY, true);
    FutureTask<Integer> reading =
        new FutureTask<>(
            () -> {
              mount.vfs.requests().read(read, page);
              return page.position();
            });
    new Thread(reading).start();
    awaitThat("the read needs an upload", () -> objects.held(Operation.PUT) == 1);
    writer.append("line\n");

    assertThat(drops).hasValue(0);
    objects.heal();
    assertThat(reading.get()).isEqualTo(70_005 - 17 * 4096);
  }

  /** Leaves a mark for lines that wait for the store. */
  private void closeWithoutUpload(LocalMount where, byte[] lines) throws Exception {
    Appender appender = new Appender(where);
    appender.append(lines);
    where.data.find(file).makeDurable();
    appender.close();
  }

  @Test
  void two_journals_take_turns_through_an_outage_and_keep_the_order_of_their_closes()
      throws Exception {
    FaultyObjectStore[] store = new FaultyObjectStore[1];
    ByteArrayOutputStream expected = new ByteArrayOutputStream();
    try (LocalMount third =
        new LocalMount(
            cluster,
            fileSystem,
            MetaOptions.DEFAULTS,
            32 << 20,
            real -> store[0] = new FaultyObjectStore(real, 1),
            new LossySegments(),
            LONG)) {
      objects.hold(Operation.PUT);
      store[0].hold(Operation.PUT);
      for (int turn = 0; turn < 36; turn++) {
        byte[] lines = random(turn, turn < 2 ? 70_000 : 100);
        lines[lines.length - 1] = '\n';
        closeWithoutUpload(turn % 2 == 0 ? mount : third, lines);
        expected.write(lines);
        assertThat(lengthElsewhere(file)).isEqualTo(expected.size());
      }
      store[0].heal();
      awaitUploaded();
      assertThat(third.data.backlog().awaitUploaded(LONG)).isTrue();
    }
    assertEndsWith(0, expected.toByteArray());
  }

  private void loseHostWith(int pendingBytes, boolean endsLine) throws Exception {
    objects.hold(Operation.PUT);
    byte[] pending = random(1, pendingBytes);
    pending[pendingBytes - 1] = (byte) (endsLine ? '\n' : 'x');
    closeWithoutUpload(mount, pending);
    SessionId session = mount.meta.session();
    crashBackTo(new LossySegments());
    try (FaultyLink link = new FaultyLink(cluster)) {
      link.expire(session, mount.meta.fileSystem());
    }
  }

  @Test
  void a_lost_host_ends_a_log_neither_for_its_other_writers_nor_for_new_ones() throws Exception {
    Appender survivor = new Appender(other);
    loseHostWith(100_000, true);
    survivor.append("survivor\n");
    other.vfs.writes().flush(survivor.handle);
    Appender requeued = new Appender(other);
    requeued.append("requeued\n");
    other.vfs.writes().flush(requeued.handle);

    Attributes log = other.namespace.freshAttributes(file);
    other.namespace.content().discardPending(file, List.of(log.pending().get(0).getWriter()));
    assertThat(text(other)).isEqualTo("survivor\nrequeued\n");
  }

  @ParameterizedTest
  @CsvSource({"500000, false, APPEND", "500000, false, RETRIED_APPEND", "2000000, true, APPEND"})
  void a_download_cannot_be_continued_after_a_lost_part(int bytes, boolean endsLine, OpenMode mode)
      throws Exception {
    file = write("download", new byte[0]);
    loseHostWith(bytes, endsLine);

    assertThatThrownBy(() -> other.vfs.handles().open(file, mode))
        .hasMessageContaining("was not uploaded");
  }

  @Test
  void a_sole_appender_reads_its_closed_data_in_an_outage() throws Exception {
    objects.hold(Operation.PUT);
    byte[] download = random(1, 5_000_000);
    closeWithoutUpload(mount, download);

    assertThat(Arrays.mismatch(read(mount, file), download)).isEqualTo(-1);
    assertThat(mount.requests("COMMIT")).isZero();
  }

  @Test
  void an_fsync_reports_the_loss_of_other_data_than_appends() throws Exception {
    objects.hold(Operation.PUT);
    overwrite(file, 0, random(1, 100_000));
    long handle = other.vfs.handles().open(file, OpenMode.WRITE).handle();
    other.vfs.writes().flush(handle);
    SessionId session = mount.meta.session();
    crashBackTo(new LossySegments());
    try (FaultyLink link = new FaultyLink(cluster)) {
      link.expire(session, mount.meta.fileSystem());
    }

    assertThatThrownBy(() -> text(other)).hasMessageContaining("was not uploaded");
    assertThatThrownBy(() -> other.vfs.writes().flush(handle))
        .isInstanceOfSatisfying(
            ErrorCodeException.class,
            e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EHOSTDOWN));
  }

  @Test
  void an_append_follows_a_truncation_by_another_mount_without_a_hole() throws Exception {
    Appender writer = new Appender(other);
    writer.append("rotated\n");
    writer.commit();
    writer.append("kept\n");
    mount.vfs.attributes().set(set(file).setLength(0));
    writer.close();

    assertThat(text(mount)).isEqualTo("kept\n");
  }

  @Test
  void other_writes_of_the_same_mount_stay_in_order_with_appends() throws Exception {
    Appender writer = new Appender(other);
    other.vfs.writes().write(writer.handle, 0, ByteBuffer.wrap("aaaa".getBytes(UTF_8)));
    writer.append("bbbb");
    other.vfs.writes().write(writer.handle, 3, ByteBuffer.wrap("cc".getBytes(UTF_8)));
    writer.append("dd");
    assertThat(text(other)).isEqualTo("aaaccbbbdd");
    writer.close();

    assertThat(text(mount)).isEqualTo("aaaccbbbdd");
  }

  @Test
  void the_metaserver_warns_once_if_another_mount_overwrites_an_append() throws Exception {
    Logger logger = (Logger) LoggerFactory.getLogger(RecentAppends.class);
    ListAppender<ILoggingEvent> events = new ListAppender<>();
    events.start();
    logger.addAppender(events);
    try {
      Appender current = new Appender(other);
      current.append("overwritten\n");
      current.commit();
      Appender older = new Appender(mount);
      for (int offset : List.of(12, 0, 5)) {
        mount.vfs.writes().write(older.handle, offset, ByteBuffer.wrap(new byte[5]));
        older.commit();
        assertThat(events.list).hasSize(offset == 12 ? 0 : 1);
      }
      assertThat(events.list.get(0).getFormattedMessage()).contains("-inum " + file.value());
    } finally {
      logger.detachAppender(events);
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {100, 5_000_000})
  void data_that_is_moved_across_a_chunk_boundary_outlives_the_part_before_it(int bytes)
      throws Exception {
    long start = (long) ChunkLayout.CHUNK_BYTES - bytes - 30;
    other.vfs.attributes().set(set(file).setLength(start));
    byte[] first = random(1, 70);
    byte[] second = random(2, bytes);
    Appender late = new Appender(mount);
    late.append(second);
    Appender early = new Appender(other);
    early.append(first);
    early.commit();
    late.commit();

    assertEndsWith(start, first, second);
    var chunks = other.meta.reads().chunks(file, 0, 2);
    assertThat(chunks.getChunks(1).getChunk().getExtentsList())
        .noneMatch(
            after ->
                chunks.getChunks(0).getChunk().getExtentsList().stream()
                    .anyMatch(before -> before.getSlice() == after.getSlice()));
  }

  @Test
  void a_copy_that_cannot_be_uploaded_leaves_the_data_dirty() throws Exception {
    long start = ChunkLayout.CHUNK_BYTES - 200_000;
    other.vfs.attributes().set(set(file).setLength(start));
    FaultyObjectStore[] store = new FaultyObjectStore[1];
    try (LocalMount third =
        new LocalMount(
            cluster,
            fileSystem,
            MetaOptions.DEFAULTS,
            32 << 20,
            real -> store[0] = new FaultyObjectStore(real, 1))) {
      Appender late = new Appender(third);
      Appender early = new Appender(other);
      late.append(random(1, 150_000));
      early.append(random(2, 150_000));
      early.commit();
      store[0].failNth(Operation.PUT, 2, ObjectStoreException.Kind.FULL);
      assertThatThrownBy(late::commit).hasMessageContaining("cannot be flushed yet");
      store[0].heal();
      late.close();
    }
    assertEndsWith(start, random(2, 150_000), random(1, 150_000));
  }

  /** The kernel's length includes those appends, so it would pad a short read with zeros. */
  @Test
  void a_read_of_appends_that_cannot_be_committed_fails_and_is_not_short() throws Exception {
    FaultyObjectStore[] store = new FaultyObjectStore[1];
    try (LocalMount third =
        new LocalMount(
            cluster,
            fileSystem,
            MetaOptions.DEFAULTS,
            32 << 20,
            real -> store[0] = new FaultyObjectStore(real, 1))) {
      Appender late = new Appender(third);
      Appender early = new Appender(other);
      late.append(random(1, 150_000));
      early.append("early\n");
      early.commit();
      long reader = third.vfs.handles().open(file, OpenMode.READ).handle();
      store[0].failOften(Operation.PUT, 1, ObjectStoreException.Kind.FULL);

      assertThat(third.vfs.reads().read(reader, 0, ByteBuffer.allocate(6))).isEqualTo(6);
      assertThatThrownBy(() -> third.vfs.reads().read(reader, 0, ByteBuffer.allocate(4096)))
          .hasMessageContaining("cannot be flushed yet");
      store[0].heal();
      assertThat(third.vfs.reads().read(reader, 0, ByteBuffer.allocate(4096))).isEqualTo(4096);
    }
  }

  @Test
  void a_line_that_does_not_fit_in_its_block_starts_the_next() throws Exception {
    byte[] filler = random(1, ChunkLayout.BLOCK_BYTES - 10);
    byte[] line = random(2, 20);
    Appender streaming = new Appender(mount);
    streaming.append(filler);
    streaming.append(line);
    awaitThat("the sealed block is committed", () -> lengthElsewhere(file) == filler.length);
    Appender between = new Appender(other);
    between.append("x");
    between.commit();
    streaming.commit();

    assertEndsWith(0, filler, new byte[] {'x'}, line);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void journaled_appends_are_added_after_a_crash_unless_they_are_late(boolean isSynced)
      throws Exception {
    Appender theirs = new Appender(other);
    theirs.append("theirs\n");
    objects.hold(Operation.PUT);
    byte[] journaled = random(1, 200_000);
    Appender crashed = new Appender(mount);
    crashed.append(journaled);
    if (isSynced) {
      crashed.close();
    } else {
      assertThat(mount.data.flushAll()).isEmpty();
    }
    theirs.commit();
    if (isSynced) {
      crash(false);
    } else {
      crashWorker();
    }
    awaitUploaded();

    assertEndsWith(0, "theirs\n".getBytes(UTF_8), journaled);
  }

  @ParameterizedTest
  @ValueSource(ints = {ChunkLayout.BLOCK_BYTES, ChunkLayout.CHUNK_BYTES})
  void a_line_across_a_boundary_is_journaled_in_an_outage(int boundary) throws Exception {
    long start = (long) boundary - ChunkLayout.BLOCK_BYTES;
    other.vfs.attributes().set(set(file).setLength(start));
    objects.hold(Operation.PUT);
    byte[] filler = random(1, ChunkLayout.BLOCK_BYTES - 10);
    Appender writer = new Appender(mount);
    writer.append(filler);
    writer.append(random(2, 20));
    writer.append(random(3, 20));
    writer.close();
    crash(false);
    awaitUploaded();

    assertEndsWith(start, filler, random(2, 20), random(3, 20));
  }

  @Test
  void the_unsynced_appends_of_a_crashed_save_do_not_extend_a_newer_one() throws Exception {
    awaitThat(
        "the leader records truncations",
        () -> {
          other.vfs.attributes().set(set(file).setLength(0));
          return other.meta.reads().chunks(file, 0, 1).getInodes(0).hasHistory();
        });
    objects.hold(Operation.PUT);
    new Appender(mount).append(random(1, 200_000));
    assertThat(mount.data.flushAll()).isEmpty();
    other.vfs.attributes().set(set(file).setLength(0));
    Appender requeued = new Appender(other);
    requeued.append("new");
    requeued.close();
    crash(false);
    awaitUploaded();

    assertThat(text(other)).isEqualTo("new");
  }
}
