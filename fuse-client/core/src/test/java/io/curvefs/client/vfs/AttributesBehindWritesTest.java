package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Attributes that are set while a file is being written, as tar(1) and cp(1) do. */
@Timeout(60)
class AttributesBehindWritesTest {
  private static final long BY_HAND = 1_000_000;
  private static LocalCluster cluster;
  private static int number;

  private String fileSystem;
  private FaultyObjectStore objects;
  private LocalMount mount;
  private LocalMount other;

  /** A new file that is open. */
  private long handle;

  private InodeId file;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 2);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void create() throws IOException {
    fileSystem = "fs" + ++number;
    cluster.createFileSystem(fileSystem);
    begin();
  }

  private void begin() throws IOException {
    mount =
        new LocalMount(
            cluster,
            fileSystem,
            MetaOptions.DEFAULTS,
            64 << 20,
            store -> objects = new FaultyObjectStore(store, 1));
    other = new LocalMount(cluster, fileSystem);
    ByteString name = ByteString.copyFromUtf8("file" + ++number);
    handle =
        mount
            .vfs
            .handles()
            .createOpen(new CallerIdentity(0, 0), mount.vfs.root(), name, 0600)
            .handle();
    file = mount.vfs.handles().inodeOf(handle);
  }

  @AfterEach
  void end() throws IOException {
    objects.heal();
    mount.vfs.handles().release(handle);
    mount.close();
    other.close();
  }

  private void write(int bytes) throws IOException {
    mount.vfs.writes().write(handle, 0, ByteBuffer.allocate(bytes));
  }

  private SetAttributes.Builder set() {
    return SetAttributes.newBuilder().setInode(file.value());
  }

  /** What tar(1) does between the last write and the close. */
  private void setAll() throws IOException {
    Timestamp time = Timestamp.newBuilder().setSeconds(BY_HAND).setNanos(5).build();
    mount.vfs.attributes().set(set().setAtime(time).setMtime(time));
    mount.vfs.attributes().set(set().setUid(7).setGid(8));
    mount.vfs.attributes().set(set().setMode(0640));
  }

  private static void assertAllSet(Attributes attributes, int length) {
    assertThat(attributes.length()).isEqualTo(length);
    assertThat(attributes.mode()).isEqualTo(0640);
    assertThat(attributes.uid()).isEqualTo(7);
    assertThat(attributes.gid()).isEqualTo(8);
    assertThat(attributes.atimeSeconds()).isEqualTo(BY_HAND);
    assertThat(attributes.mtimeSeconds()).isEqualTo(BY_HAND);
    assertThat(attributes.mtimeNanos()).isEqualTo(5);
  }

  private Attributes elsewhere() throws IOException {
    return other.namespace.freshAttributes(file);
  }

  @Test
  void they_show_here_at_once_and_elsewhere_with_the_bytes_in_one_request() throws IOException {
    write(1000);
    setAll();
    Attributes shown = mount.vfs.attributes().get(file);
    assertAllSet(shown, 1000);
    assertThat(elsewhere().mode()).isEqualTo(0600);

    mount.vfs.writes().flushOnClose(handle);
    assertAllSet(elsewhere(), 1000);
    assertThat(mount.requests("SET_ATTRIBUTES")).isZero();
    assertThat(mount.requests("COMMIT")).isEqualTo(1);
    mount.dropCaches();
    Attributes committed = mount.vfs.attributes().get(file);
    assertThat(committed.ctimeSeconds()).isEqualTo(shown.ctimeSeconds());
    assertThat(committed.ctimeNanos())
        .as("to programs nothing changes")
        .isEqualTo(shown.ctimeNanos());
  }

  @Test
  void a_later_write_changes_the_time_that_was_set_by_hand_and_nothing_else() throws IOException {
    write(1000);
    setAll();
    write(2000);
    mount.vfs.writes().flushOnClose(handle);
    assertThat(elsewhere().mtimeSeconds()).isGreaterThan(BY_HAND);
    assertThat(elsewhere().mode()).isEqualTo(0640);
    assertThat(elsewhere().atimeSeconds()).isEqualTo(BY_HAND);
  }

  @Test
  void while_the_bytes_are_on_their_way_they_go_with_them_and_later_ones_come_after()
      throws Exception {
    objects.hold(Operation.PUT);
    write(1000);
    FutureTask<Void> close =
        new FutureTask<>(
            () -> {
              mount.vfs.writes().flushOnClose(handle);
              return null;
            });
    new Thread(close).start();
    while (objects.held(Operation.PUT) == 0) {
      LockSupport.parkNanos(100_000);
    }
    setAll();
    assertThat(close.isDone()).isFalse();
    objects.release(Operation.PUT);
    close.get(30, TimeUnit.SECONDS);
    assertAllSet(elsewhere(), 1000);
    assertThat(mount.requests("SET_ATTRIBUTES")).isZero();

    mount.vfs.attributes().set(set().setMode(0444));
    assertThat(elsewhere().mode()).as("nothing is to be committed").isEqualTo(0444);
  }

  @Test
  void those_of_a_file_that_has_bytes_already_do_not_wait_for_more() throws IOException {
    write(1000);
    mount.vfs.writes().flush(handle);
    write(2000);
    mount.vfs.attributes().set(set().setMode(0400));
    assertThat(elsewhere().mode()).isEqualTo(0400);
    assertThat(elsewhere().length()).isEqualTo(1000);
  }

  @Test
  void a_right_that_is_taken_is_taken_everywhere_at_once() throws IOException {
    write(1000);
    mount.vfs.attributes().set(set().setMode(0644));
    mount.vfs.attributes().set(set().setMode(0600));
    assertThat(elsewhere().mode()).isEqualTo(0600);

    write(2000);
    mount.vfs.writes().flushOnClose(handle);
    assertThat(elsewhere().mode()).isEqualTo(0600);
  }

  @Test
  void those_of_bytes_that_are_lost_are_lost_with_them() throws IOException {
    write(1000);
    setAll();
    objects.failOften(Operation.PUT, 1, ObjectStoreException.Kind.REJECTED);
    assertThatThrownBy(() -> mount.vfs.writes().flushOnClose(handle))
        .isInstanceOf(IOException.class);
    mount.vfs.handles().release(handle);
    handle = mount.vfs.handles().open(file, OpenMode.READ).handle();
    assertThat(mount.vfs.attributes().get(file).mode()).isEqualTo(0600);
    assertThat(elsewhere().mode()).isEqualTo(0600);
  }
}
