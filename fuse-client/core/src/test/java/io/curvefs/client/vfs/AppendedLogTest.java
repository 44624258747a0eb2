package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.proto.Extent;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Files that grow by many small commits. */
class AppendedLogTest extends WritebackFixture {
  private static final int LINE = 100;

  /** A mount without a journal, whose store becomes {@link #objects}. */
  private LocalMount writeThrough() throws IOException {
    return new LocalMount(
        cluster,
        fileSystem,
        MetaOptions.DEFAULTS,
        32 << 20,
        store -> {
          objects = new FaultyObjectStore(store, 1);
          return objects;
        });
  }

  private InodeId create() throws IOException {
    return write("log", new byte[0]);
  }

  private static void writeAndClose(LocalMount where, InodeId file, byte[] data, int at, int length)
      throws IOException {
    OpenResult opened = where.vfs.handles().open(file, OpenMode.WRITE);
    where.vfs.writes().write(opened.handle(), at, ByteBuffer.wrap(data, at, length));
    where.vfs.writes().flushOnClose(opened.handle());
    where.vfs.handles().release(opened.handle());
  }

  private List<Extent> extents(InodeId file) throws IOException {
    return other.meta.reads().chunks(file, 0, 1).getChunks(0).getChunk().getExtentsList();
  }

  @Test
  void a_log_that_is_synced_after_each_line_is_merged_without_gets() throws Exception {
    InodeId file = create();
    int head = 100_000;
    byte[] data = random(1, head + 80 * LINE);
    try (LocalMount writer = writeThrough()) {
      objects.failOften(Operation.GET, 1, ObjectStoreException.Kind.UNREACHABLE);
      writeAndClose(writer, file, data, 0, head);
      Extent large = extents(file).get(0);
      OpenResult opened = writer.vfs.handles().open(file, OpenMode.WRITE);
      for (int at = head; at < data.length; at += LINE) {
        writer.vfs.writes().write(opened.handle(), at, ByteBuffer.wrap(data, at, LINE));
        writer.vfs.writes().flush(opened.handle());
      }
      writer.vfs.handles().release(opened.handle());
      assertThat(writer.requests("COMPACT")).isGreaterThanOrEqualTo(3);
      assertThat(extents(file)).hasSizeLessThan(28).contains(large);
      assertThat(objects.fired(Operation.GET)).isZero();
    }
    assertThat(read(other, file)).isEqualTo(data);
  }

  @Test
  void a_log_that_two_mounts_reopen_for_each_line_is_merged_with_and_without_a_journal()
      throws Exception {
    InodeId file = create();
    byte[] data = random(2, 64 * LINE);
    for (int line = 0; line < 64; line++) {
      writeAndClose(line / 16 % 3 == 1 ? mount : other, file, data, line * LINE, LINE);
      awaitUploaded();
    }
    assertThat(mount.requests("COMPACT")).isPositive();
    assertThat(other.requests("COMPACT")).isPositive();
    assertThat(extents(file)).hasSizeLessThan(28);
    assertThat(read(other, file)).isEqualTo(data);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  @Tag("extended")
  void a_merge_fetches_in_parallel_and_keeps_a_concurrent_change(boolean truncate)
      throws Exception {
    InodeId file = create();
    byte[] data = random(3, 27 * LINE);
    byte[] update = random(4, LINE / 2);
    for (int line = 0; line < 19; line++) {
      writeAndClose(other, file, data, line * LINE, LINE);
    }
    try (LocalMount writer = writeThrough()) {
      objects.hold(Operation.GET);
      FutureTask<Integer> appends =
          new FutureTask<>(
              () -> {
                int at = 19 * LINE;
                for (; at < data.length && writer.requests("COMPACT") == 0; at += LINE) {
                  writeAndClose(writer, file, data, at, LINE);
                }
                return at;
              });
      new Thread(appends).start();
      try {
        awaitThat("parallel GETs", () -> objects.held(Operation.GET) == 19 || appends.isDone());
        assertThat(appends.isDone()).isFalse();
        writeAndClose(other, file, update, 0, update.length);
        if (truncate) {
          other.namespace.setAttributes(set(file).setLength(19L * LINE));
        }
      } finally {
        objects.heal();
      }
      int written = appends.get();
      System.arraycopy(update, 0, data, 0, update.length);
      assertThat(read(mount, file)).isEqualTo(Arrays.copyOf(data, truncate ? 19 * LINE : written));
    }
  }

  @Test
  void a_read_fetches_its_pieces_in_parallel() throws Exception {
    InodeId file = create();
    int pieces = 16;
    byte[] data = random(5, pieces * LINE);
    for (int at = 0; at < data.length; at += LINE) {
      writeAndClose(other, file, data, at, LINE);
    }
    objects.hold(Operation.GET);
    FutureTask<byte[]> reading = new FutureTask<>(() -> read(mount, file));
    new Thread(reading).start();
    try {
      awaitThat("parallel GETs", () -> objects.held(Operation.GET) == pieces);
    } finally {
      objects.heal();
    }
    assertThat(reading.get()).isEqualTo(data);
  }

  @Test
  void writes_continue_in_the_same_session_when_its_slice_ids_are_used_up() throws Exception {
    InodeId file = create();
    byte[] data = random(6, 3 * LINE);
    SessionId session = other.meta.session();
    for (int at = 0; at < data.length; at += LINE) {
      writeAndClose(other, file, data, at, LINE);
      for (int i = 0; i < 1 << 12; i++) {
        assertThat(other.data.sliceUploader().reserveSliceIds(1 << 20)).isPositive();
      }
    }
    assertThat(extents(file))
        .extracting(extent -> extent.getSlice() >>> 32)
        .hasSize(3)
        .doesNotHaveDuplicates();
    assertThat(other.meta.session()).isEqualTo(session);
    assertThat(read(mount, file)).isEqualTo(data);
  }
}
