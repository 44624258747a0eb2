package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.primitives.Bytes;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.state.RequestScope;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Appends that pass through the page cache or that the kernel splits. {@link #mount} has a journal,
 * and {@link #other} has none.
 */
class SplitAppendTest extends WritebackFixture {
  private static final int PAGE = 4096;
  private static final int MIB = 1 << 20;
  private static final int BUFFERED = OpenFlags.READ_WRITE | OpenFlags.APPEND;
  private static final int WRITE_ONLY = OpenFlags.WRITE_ONLY | OpenFlags.APPEND;

  private InodeId file;

  private final class Appender {
    final LocalMount where;
    final int flags;
    final long handle;
    final FileIo data;

    Appender(LocalMount where, int flags) throws IOException {
      this.where = where;
      this.flags = flags;
      where.namespace.freshAttributes(file);
      where.vfs.attributes().get(file); // the lookup
      OpenResult opened = where.vfs.requests().open(file, flags, 1);
      where.vfs.requests().finishOpen(opened, flags);
      handle = opened.handle();
      data = where.data.find(file);
    }

    /** Sends one request of the kernel. */
    void append(byte[] part) throws IOException {
      long length = where.vfs.writes().lastLength(handle);
      FileRequests.Io io = new FileRequests.Io(0, file, handle, length, flags, flags == BUFFERED);
      where.vfs.requests().write(io, ByteBuffer.wrap(part));
    }

    byte[] read(long offset, int bytes) throws IOException {
      ByteBuffer dst = ByteBuffer.allocate(bytes);
      FileRequests.Io io = new FileRequests.Io(0, file, handle, offset, flags, true);
      where.vfs.requests().getattrForRead(file, handle);
      where.vfs.requests().read(io, dst);
      return Arrays.copyOf(dst.array(), dst.position());
    }
  }

  @BeforeEach
  void create() throws IOException {
    file = write("log", new byte[0]);
  }

  private void setLength(long length) throws IOException {
    other.vfs.attributes().set(set(file).setLength(length));
  }

  private void commitAppend(LocalMount where, byte[] line) throws IOException {
    Appender appender = new Appender(where, WRITE_ONLY);
    appender.append(line);
    appender.data.drain();
  }

  private void assertEndsWith(long offset, byte[]... parts) throws IOException {
    byte[] expected = Bytes.concat(parts);
    assertThat(lengthElsewhere(file)).isEqualTo(offset + expected.length);
    assertThat(Arrays.mismatch(read(other, file, offset, expected.length), expected)).isEqualTo(-1);
  }

  /** Makes the rest of an append overdue without a limit, as if it were waiting for memory. */
  private static void holdNextPart(Appender appender) throws InterruptedException {
    Thread next = new Thread(() -> appender.data.setAppending(true));
    next.start();
    next.join();
  }

  @ParameterizedTest
  @ValueSource(ints = {BUFFERED, BUFFERED | OpenFlags.DIRECT, WRITE_ONLY | OpenFlags.DIRECT})
  void the_commit_places_the_appends_of_any_descriptor(int flags) throws Exception {
    List<Appender> appenders = List.of(new Appender(mount, flags), new Appender(other, flags));
    appenders.get(0).append(random(1, 100));
    appenders.get(1).append(random(2, 100));
    for (Appender appender : appenders) {
      appender.data.drain();
    }

    assertEndsWith(0, random(1, 100), random(2, 100));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_flush_between_two_parts_waits_for_the_second(boolean hasJournal) throws Exception {
    setLength(PAGE - 10);
    Appender split = new Appender(hasJournal ? mount : other, BUFFERED);
    split.append(random(1, 10));
    holdNextPart(split);
    FutureTask<Boolean> flush = new FutureTask<>(() -> drain(split));
    Thread flusher = new Thread(flush);
    flusher.start();
    awaitThat("the flush waits", () -> waitsForPendingBlocks(flusher));
    commitAppend(hasJournal ? other : mount, random(2, 30));
    FileRequests.Io rest = new FileRequests.Io(0, file, split.handle, PAGE, BUFFERED, true);
    split.where.vfs.requests().write(rest, ByteBuffer.wrap(random(3, 20)));
    flush.get();

    assertEndsWith(PAGE - 10, random(2, 30), random(1, 10), random(3, 20));
  }

  private static boolean drain(Appender appender) throws IOException {
    appender.data.drain();
    return true;
  }

  @Test
  void a_flush_does_not_wait_after_a_write_that_has_returned() throws Exception {
    Appender writer = new Appender(other, BUFFERED);
    writer.append(random(1, 10)); // ends within a page
    holdNextPart(writer);
    writer.data.drain();

    writer.append(random(2, PAGE - 10));
    holdNextPart(writer);
    other.vfs.writes().flush(writer.handle); // fsync(2) excludes writes

    RequestScope request = other.vfs.state().beginRequest(2, false);
    request.setCaller(77);
    writer.append(random(3, 10));
    writer.append(random(4, PAGE - 10));
    holdNextPart(writer);
    other.vfs.writes().flushOnClose(writer.handle); // the same thread
    request.end();

    assertThat(lengthElsewhere(file)).isEqualTo(2 * PAGE);
  }

  @Test
  void a_flush_by_another_thread_gives_up_on_the_second_part_after_a_pause() throws Exception {
    setLength(PAGE - 10);
    Appender writer = new Appender(other, BUFFERED);
    writer.append(random(1, 10));
    writer.data.drain();

    assertEndsWith(PAGE - 10, random(1, 10));
  }

  /** Each record would end beyond a block or a chunk, of which the filler leaves some room. */
  @ParameterizedTest
  @CsvSource({
    "0, 10, 10, 20, true",
    "0, 4106, 10, 300000, true",
    "0, 4106, 4106, 300000, true",
    "0, 500000, 1048528, 48, false",
    "0, 1048528, 1048528, 48, false",
    "62914560, 10, 10, 20, true",
    "62914560, 500000, 1048528, 48, false"
  })
  void the_parts_of_a_write_go_to_one_block(
      long start, int room, int first, int rest, boolean isBuffered) throws Exception {
    setLength(start);
    byte[] filler = random(1, ChunkLayout.BLOCK_BYTES - room);
    Appender split = new Appender(mount, isBuffered ? BUFFERED : WRITE_ONLY);
    split.append(filler);
    split.append(random(2, first));
    split.append(random(3, rest));
    awaitThat("the first block is committed", () -> lengthElsewhere(file) > start);
    commitAppend(other, random(4, 1));
    split.data.drain();

    byte[] record = Bytes.concat(random(2, first), random(3, rest));
    byte[] tail = read(other, file, start + filler.length, record.length + 1);
    // A block that reaches into the next chunk is sealed at once, and so may be committed first.
    assertThat(
            Arrays.equals(tail, Bytes.concat(random(4, 1), record))
                || Arrays.equals(tail, Bytes.concat(record, random(4, 1))))
        .as("the record is whole")
        .isTrue();
  }

  @Test
  void aligned_writes_of_one_request_fill_their_blocks() throws Exception {
    Appender writer = new Appender(mount, BUFFERED);
    for (int i = 0; i < 4; i++) {
      writer.append(random(i, MIB));
    }

    awaitThat("the full block is committed", () -> lengthElsewhere(file) == 4 * MIB);
  }

  /** The second file grows across the boundary of a chunk. */
  @ParameterizedTest
  @CsvSource({"false, 0", "true, 0", "true, 67108000"})
  void a_sole_appender_reads_its_data_without_a_commit(boolean hasJournal, long start)
      throws Exception {
    setLength(start);
    LocalMount where = hasJournal ? mount : other;
    objects.hold(FaultyObjectStore.Operation.PUT);
    Appender writer = new Appender(where, BUFFERED);
    writer.append(random(1, 100_000));
    assertThat(writer.read(start, 100_000)).isEqualTo(random(1, 100_000));
    if (hasJournal) {
      writer.data.makeDurable();
    }
    writer.append(random(2, 100));

    assertThat(writer.read(start, 100_101))
        .isEqualTo(Bytes.concat(random(1, 100_000), random(2, 100)));
    assertThat(where.vfs.requests().getattr(file).length()).isEqualTo(start + 100_100);
    assertThat(where.requests("COMMIT")).isZero();
    objects.heal();
  }

  @Test
  void a_reader_that_knows_of_another_appender_gets_final_offsets() throws Exception {
    Appender writer = new Appender(other, BUFFERED);
    writer.append(random(1, 100));
    commitAppend(mount, random(2, 30));
    other.namespace.freshAttributes(file);

    assertThat(writer.read(0, PAGE)).isEqualTo(Bytes.concat(random(2, 30), random(1, 100)));
  }

  @ParameterizedTest
  @ValueSource(ints = {BUFFERED, WRITE_ONLY})
  void the_length_has_this_mounts_appends_after_those_of_others(int flags) throws Exception {
    Appender writer = new Appender(other, flags);
    writer.append(random(1, 100));
    commitAppend(mount, random(2, 30));
    other.namespace.freshAttributes(file);

    assertThat(other.vfs.requests().getattr(file).length()).isEqualTo(130);
    assertThat(other.requests("COMMIT")).isZero();
    writer.data.drain();
    assertThat(other.vfs.requests().getattr(file).length()).isEqualTo(130);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void the_commit_drops_cached_appends_only_if_it_moves_them(boolean moves) throws Exception {
    Appender writer = new Appender(other, BUFFERED);
    writer.append(random(1, 100));
    if (moves) {
      commitAppend(mount, random(2, 30));
    }
    List<Long> drops = new CopyOnWriteArrayList<>();
    other.kernel.onDropPages = (inode, from) -> drops.add(from);
    writer.data.drain();

    if (moves) {
      awaitThat("the pages are dropped", () -> drops.contains(0L));
    } else {
      other.vfs.pageCache().awaitDrops(file);
      assertThat(drops).isEmpty();
    }
  }
}
