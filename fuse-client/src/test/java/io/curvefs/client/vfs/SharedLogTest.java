package io.curvefs.client.vfs;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import com.google.common.primitives.Bytes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.RecentAppends;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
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
      this.handle = where.vfs.handles().open(file, OpenMode.WRITE).handle();
    }

    void append(byte[] data) throws IOException {
      int flags = OpenFlags.WRITE_ONLY | OpenFlags.APPEND;
      long kernelLength = where.vfs.writes().lastLength(handle);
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
  void a_single_writer_needs_one_request_for_each_flush_and_none_for_its_readers()
      throws Exception {
    Appender only = new Appender(other);
    long follower = other.vfs.handles().open(file, OpenMode.READ).handle();
    for (int line = 1; line <= 3; line++) {
      only.append("line\n");
      assertThat(other.vfs.reads().read(follower, 0, ByteBuffer.allocate(100))).isEqualTo(5 * line);
      assertThat(other.requests("COMMIT")).isEqualTo(line - 1);
      only.commit();
    }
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
  void the_metaserver_warns_once_if_an_older_mount_overwrites_an_append() throws Exception {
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
  void a_line_in_two_blocks_is_not_split_between_commits() throws Exception {
    byte[] filler = random(1, ChunkLayout.BLOCK_BYTES - 10);
    byte[] line = random(2, 20);
    Appender streaming = new Appender(mount);
    streaming.append(filler);
    streaming.append(line);
    mount.data.awaitVisible(); // commits the sealed blocks, if it may
    Appender between = new Appender(other);
    between.append("x");
    between.commit();
    streaming.commit();

    assertEndsWith(0, new byte[] {'x'}, filler, line);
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

  /** If the journal took one of the two blocks, a crash or a full journal would split the line. */
  @Test
  void a_line_in_two_blocks_bypasses_the_journal() throws Exception {
    objects.hold(Operation.PUT);
    byte[] filler = random(1, 2 * ChunkLayout.BLOCK_BYTES - 10);
    Appender crashed = new Appender(mount);
    crashed.append(filler);
    crashed.append(random(2, 20));
    awaitThat("both full blocks are being uploaded", () -> objects.held(Operation.PUT) == 2);
    assertThat(staged().blocks()).isOne();
    crash(false);
    awaitUploaded();

    assertEndsWith(0, Arrays.copyOf(filler, ChunkLayout.BLOCK_BYTES));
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
