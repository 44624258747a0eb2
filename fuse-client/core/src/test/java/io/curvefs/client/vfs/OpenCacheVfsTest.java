package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.Crowd;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Opens that need not ask: a mount with {@code open_cache}, and one without beside it. */
@Timeout(120)
class OpenCacheVfsTest {
  private static final CallerIdentity CALLER = new CallerIdentity(1000, 1000);
  private static final Duration HOUR = Duration.ofHours(1);
  private static final ByteString NAME = ByteString.copyFromUtf8("sample");
  private static LocalCluster cluster;
  private static int number;

  private LocalMount mount;
  private LocalMount other;
  private InodeId root;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    String fileSystem = "fs" + ++number;
    cluster.createFileSystem(fileSystem);
    mount = mount(fileSystem, HOUR);
    other = new LocalMount(cluster, fileSystem);
    root = mount.vfs.root();
  }

  private static LocalMount mount(String fileSystem, Duration openCache) throws IOException {
    MetaOptions options =
        new MetaOptions(HOUR, HOUR, Duration.ZERO, openCache, Duration.ofSeconds(20));
    return new LocalMount(cluster, fileSystem, options, 64 << 20, UnaryOperator.identity());
  }

  @AfterEach
  void unmount() throws IOException {
    assertThat(mount.vfs.openHandles() + other.vfs.openHandles()).isZero();
    mount.close();
    other.close();
  }

  private static InodeId write(LocalMount by, InodeId directory, String content)
      throws IOException {
    OpenResult opened = by.vfs.handles().createOpen(CALLER, directory, NAME, 0644);
    InodeId inode = by.vfs.handles().inodeOf(opened.handle());
    put(by, opened.handle(), content);
    return inode;
  }

  private static void overwrite(LocalMount by, InodeId inode, String content) throws IOException {
    put(by, by.vfs.handles().open(inode, OpenMode.WRITE).handle(), content);
  }

  private static void put(LocalMount by, long handle, String content) throws IOException {
    by.vfs.writes().write(handle, 0, ByteString.copyFromUtf8(content).asReadOnlyByteBuffer());
    by.vfs.writes().flush(handle);
    by.vfs.handles().release(handle);
  }

  private static String read(LocalMount by, InodeId inode) throws IOException {
    long handle = by.vfs.handles().open(inode, OpenMode.READ).handle();
    String content = read(by, handle);
    by.vfs.handles().release(handle);
    return content;
  }

  private static String read(LocalMount by, long handle) throws IOException {
    ByteBuffer dst = ByteBuffer.allocate(100);
    by.vfs.reads().read(handle, 0, dst);
    return ByteString.copyFrom(dst.flip()).toStringUtf8();
  }

  @Test
  void only_the_first_open_asks() throws IOException {
    InodeId inode = write(other, root, "one");
    for (int i = 0; i < 3; i++) {
      assertThat(read(mount, inode)).isEqualTo("one");
    }
    assertThat(mount.requests("OPEN")).isEqualTo(1);
    assertThat(mount.requests("GET_CHUNKS")).isZero();
  }

  @Test
  void what_was_asked_for_with_many_others_is_opened_without_asking() throws IOException {
    InodeId inode = write(other, root, "one");
    mount.namespace.files(List.of(inode), 1);

    assertThat(read(mount, inode)).isEqualTo("one");
    assertThat(mount.requests("OPEN")).isZero();
  }

  @Test
  @Tag("extended")
  void the_first_epoch_over_many_files_asks_for_most_of_them_together() throws Exception {
    List<ByteString> names = new ArrayList<>();
    for (int i = 0; i < 600; i++) {
      names.add(ByteString.copyFromUtf8("f" + i));
    }
    Crowd.make(
        names.size(),
        i -> {
          OpenResult opened = other.vfs.handles().createOpen(CALLER, root, names.get(i), 0644);
          put(other, opened.handle(), names.get(i).toStringUtf8());
        });
    Collections.shuffle(names, new Random(1));

    for (ByteString name : names) {
      assertThat(read(mount, mount.vfs.paths().child(root, name))).isEqualTo(name.toStringUtf8());
    }
    assertThat(mount.requests("LOOKUP")).as("then the directory is listed").isLessThan(30);
    assertThat(mount.requests("LIST_DIRECTORY")).isLessThan(5);
    assertThat(mount.requests("OPEN")).as("of 600").isLessThan(80);
    assertThat(mount.requests("GET_FILES")).isBetween(3.0, 5.0);
  }

  @Test
  void a_name_that_was_never_there_is_asked_for_although_the_directory_was_listed()
      throws IOException {
    write(other, root, "one");
    for (int i = 0; i < 20; i++) {
      ByteString absent = ByteString.copyFromUtf8("absent" + i);
      assertThatThrownBy(() -> mount.vfs.paths().child(root, absent))
          .isInstanceOfSatisfying(
              ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOENT));
    }
    ByteString late = ByteString.copyFromUtf8("late");
    other.vfs.handles().release(other.vfs.handles().createOpen(CALLER, root, late, 0644).handle());
    assertThat(mount.vfs.attributes().get(mount.vfs.paths().child(root, late)).isRegular())
        .isTrue();
  }

  @Test
  @Tag("extended")
  void a_name_removed_here_stays_removed_while_others_list_the_directory() throws Exception {
    AtomicBoolean over = new AtomicBoolean();
    CompletableFuture<Void> lists =
        CompletableFuture.runAsync(
            () -> {
              while (!over.get()) {
                try {
                  mount.namespace.list(root, ByteString.EMPTY, mount.namespace.beginListing());
                } catch (ErrorCodeException e) {
                  throw new CompletionException(e);
                }
              }
            });
    try {
      for (int i = 0; i < 300; i++) {
        mount
            .vfs
            .handles()
            .release(mount.vfs.handles().createOpen(CALLER, root, NAME, 0644).handle());
        mount.vfs.entries().unlink(root, NAME);
        for (int look = 0; look < 3; look++) {
          assertThatThrownBy(() -> mount.vfs.paths().child(root, NAME))
              .isInstanceOf(ErrorCodeException.class);
        }
      }
    } finally {
      over.set(true);
    }
    lists.get(60, TimeUnit.SECONDS);
  }

  @Test
  void a_mount_without_it_asks_each_time() throws IOException {
    InodeId inode = write(mount, root, "one");
    for (int i = 0; i < 3; i++) {
      assertThat(read(other, inode)).isEqualTo("one");
    }
    assertThat(other.requests("OPEN")).isEqualTo(3);
  }

  @Test
  void what_this_mount_writes_is_seen_at_once() throws IOException {
    InodeId inode = write(mount, root, "one");
    assertThat(read(mount, inode)).isEqualTo("one");
    overwrite(mount, inode, "TWO");
    assertThat(read(mount, inode)).isEqualTo("TWO");
  }

  @Test
  void what_another_writes_is_seen_once_news_of_the_file_have_come() throws IOException {
    InodeId inode = write(other, root, "one");
    assertThat(read(mount, inode)).isEqualTo("one");
    overwrite(other, inode, "TWO");
    assertThat(read(mount, inode)).isEqualTo("one");

    mount.namespace.freshAttributes(inode);
    assertThat(read(mount, inode)).isEqualTo("TWO");
  }

  /** A file that the metaserver knows to be open nowhere, and the mount can open without asking. */
  private InodeId knownAndClosed(String content) throws IOException {
    InodeId inode = write(other, root, content);
    other.meta.opens().reportNow();
    read(mount, inode);
    mount.meta.opens().reportNow();
    return inode;
  }

  @Test
  void a_file_removed_here_stays_readable_to_who_holds_it_open() throws IOException {
    InodeId inode = knownAndClosed("one");
    long handle = mount.vfs.handles().open(inode, OpenMode.READ).handle();
    assertThat(mount.requests("OPEN")).isEqualTo(1);

    mount.vfs.entries().unlink(root, NAME);
    assertThat(mount.namespace.freshAttributes(inode).nlink()).isZero();
    assertThat(read(mount, handle)).isEqualTo("one");
    mount.vfs.handles().release(handle);
  }

  @Test
  void a_file_removed_elsewhere_stays_readable_once_the_open_was_told() throws IOException {
    InodeId inode = knownAndClosed("one");
    long handle = mount.vfs.handles().open(inode, OpenMode.READ).handle();
    mount.meta.opens().reportNow();

    other.vfs.entries().unlink(root, NAME);
    assertThat(read(mount, handle)).isEqualTo("one");
    assertThat(other.namespace.freshAttributes(inode).nlink()).isZero();
    mount.vfs.handles().release(handle);
  }

  /** Returns the files whose pages are dropped from now on. */
  private static List<InodeId> skipOpens(LocalMount mount) {
    List<InodeId> dropped = new CopyOnWriteArrayList<>();
    mount.kernel.skipsOpens = true;
    mount.kernel.onDropPages = (inode, from) -> dropped.add(inode);
    mount.vfs.resume();
    return dropped;
  }

  private static String readUnopened(LocalMount by, InodeId inode, int bytes) throws IOException {
    ByteBuffer dst = ByteBuffer.allocate(bytes);
    by.vfs.reads().readUnopened(inode, 0, dst);
    return ByteString.copyFrom(dst.flip()).toStringUtf8();
  }

  @Test
  void a_file_read_without_opening_it_is_open_until_it_was_read_to_its_end() throws IOException {
    InodeId inode = write(other, root, "one");
    skipOpens(mount);

    assertThat(readUnopened(mount, inode, 2)).isEqualTo("on");
    assertThat(mount.vfs.openHandles()).isEqualTo(1);
    assertThat(readUnopened(mount, inode, 100)).isEqualTo("one");
    assertThat(mount.vfs.openHandles()).isZero();

    readUnopened(mount, inode, 2);
    mount.vfs.reads().closeUnopened();
    assertThat(mount.vfs.openHandles()).isZero();
    assertThat(mount.requests("OPEN")).isEqualTo(1);
  }

  @Test
  void pages_read_without_opening_a_file_are_stale_once_news_of_it_have_come() throws IOException {
    InodeId inode = write(other, root, "one");
    List<InodeId> stale = skipOpens(mount);
    readUnopened(mount, inode, 100);

    mount.namespace.freshAttributes(inode);
    mount.vfs.requests().getattr(inode);
    assertThat(stale).as("nothing has changed").isEmpty();

    overwrite(other, inode, "TWO");
    mount.namespace.freshAttributes(inode);
    mount.vfs.attributes().get(inode);
    mount.vfs.requests().getattr(inode);
    assertThat(stale).containsExactly(inode);
    assertThat(readUnopened(mount, inode, 100)).isEqualTo("TWO");

    mount.vfs.invalidateCaches();
    mount.vfs.pageCache().awaitDrops(inode);
    assertThat(stale).as("nothing may be kept").containsExactly(inode, inode);
  }

  @Test
  void a_read_that_finds_a_newer_version_than_the_pages_fails_until_the_next_open()
      throws IOException {
    InodeId inode = write(other, root, "one");
    LocalMount asking = new LocalMount(cluster, "fs" + number);
    List<InodeId> stale = skipOpens(asking);
    readUnopened(asking, inode, 100);
    overwrite(other, inode, "TWO");
    assertStale(() -> readUnopened(asking, inode, 100));
    assertStale(() -> readUnopened(asking, inode, 100));

    asking.vfs.requests().getattr(inode);
    assertThat(stale).containsExactly(inode);
    assertThat(readUnopened(asking, inode, 100)).isEqualTo("TWO");
    asking.close();
  }

  private static void assertStale(ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ESTALE));
  }

  @Test
  void a_cached_open_fails_if_the_file_has_changed_when_its_metadata_is_evicted()
      throws IOException {
    InodeId inode = knownAndClosed("one");
    overwrite(other, inode, "TWO and more");
    long handle = mount.vfs.handles().open(inode, OpenMode.READ).handle();
    assertThat(read(mount, handle)).isEqualTo("one");

    mount.namespace.invalidateAll();
    assertStale(() -> read(mount, handle));
    assertStale(() -> mount.vfs.requests().getattrForRead(inode, handle));
    assertThat(read(mount, inode)).isEqualTo("TWO and more");
    assertStale(() -> read(mount, handle));
    mount.vfs.handles().release(handle);
  }

  @Test
  void a_cached_open_follows_a_growing_file_once_a_stat_has_confirmed_its_version()
      throws IOException {
    InodeId inode = knownAndClosed("one");
    long handle = mount.vfs.handles().open(inode, OpenMode.READ).handle();
    mount.namespace.expire(inode);
    mount.vfs.attributes().get(inode);

    overwrite(other, inode, "one two");
    mount.namespace.expire(inode);
    mount.vfs.requests().getattrForRead(inode, handle);
    mount.vfs.attributes().get(inode);
    assertThat(read(mount, handle)).isEqualTo("one two");
    mount.vfs.handles().release(handle);
  }

  @Test
  void a_stat_does_not_confirm_a_cached_open_of_an_outdated_version() throws IOException {
    InodeId inode = knownAndClosed("one");
    overwrite(other, inode, "TWO and more");
    long handle = mount.vfs.handles().open(inode, OpenMode.READ).handle();
    mount.vfs.attributes().get(inode); // from the cache
    mount.namespace.expire(inode);
    mount.vfs.attributes().get(inode);

    assertStale(() -> read(mount, handle));
    mount.vfs.handles().release(handle);
  }

  @Test
  void a_cached_open_survives_eviction_and_sees_the_writes_of_its_own_mount() throws IOException {
    InodeId inode = knownAndClosed("one");
    long handle = mount.vfs.handles().open(inode, OpenMode.READ).handle();
    mount.namespace.invalidateAll();
    assertThat(read(mount, handle)).isEqualTo("one");

    overwrite(mount, inode, "TWO");
    assertThat(read(mount, handle)).isEqualTo("TWO");
    mount.vfs.handles().release(handle);
  }

  @Test
  void copy_file_range_after_a_cached_open_does_not_share_a_newer_version() throws IOException {
    InodeId inode = knownAndClosed("one");
    overwrite(other, inode, "TWO and more");
    long from = mount.vfs.handles().open(inode, OpenMode.READ).handle();
    long to =
        mount
            .vfs
            .handles()
            .createOpen(CALLER, root, ByteString.copyFromUtf8("copy"), 0644)
            .handle();

    // The kernel limits the range to the length that it has cached.
    assertThatThrownBy(() -> mount.vfs.clones().copy(from, 0, to, 0, 3))
        .isInstanceOfSatisfying(
            ErrorCodeException.class,
            e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EOPNOTSUPP));
    mount.vfs.handles().release(from);
    mount.vfs.handles().release(to);
  }
}
