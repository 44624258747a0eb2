package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.file.WriteBackBacklogStats;
import io.curvefs.client.file.object.FileWriteLock;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.state.MountState;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.testing.LossySegments;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.proto.SetAttributes;
import io.curvefs.testing.BlockedThreads;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Write-back without a kernel: a mount with a journal, an object store that can be shut. */
@Timeout(120)
abstract class WritebackFixture {
  static final CallerIdentity CALLER = new CallerIdentity(1000, 1000);
  static final Duration LONG = Duration.ofSeconds(60);
  static final MetaOptions SHORT_META =
      new MetaOptions(
          Duration.ofSeconds(1),
          Duration.ofSeconds(1),
          Duration.ZERO,
          Duration.ZERO,
          Duration.ofSeconds(3));
  static Path directory;
  static LocalCluster cluster;
  static int number;

  String fileSystem;
  LossySegments segments;
  FaultyObjectStore objects;
  LocalMount mount;
  LocalMount other;

  @BeforeAll
  static void startCluster(@TempDir Path temporary) throws IOException {
    directory = temporary;
    cluster = LocalCluster.start(directory, 1, 2);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    fileSystem = "staged" + ++number;
    cluster.createFileSystem(fileSystem);
    segments = new LossySegments();
    mount = mounted(false);
    other = new LocalMount(cluster, fileSystem);
  }

  @AfterEach
  void unmount() throws IOException {
    segments.hang(false);
    mount.close();
    other.close();
  }

  LocalMount mounted(boolean shut) throws IOException {
    return mounted(shut, MetaOptions.DEFAULTS, LONG);
  }

  LocalMount mounted(boolean shut, MetaOptions options, Duration deadline) throws IOException {
    return new LocalMount(
        cluster,
        fileSystem,
        options,
        32 << 20,
        store -> {
          objects = new FaultyObjectStore(store, 1);
          if (shut) {
            shut();
          }
          return objects;
        },
        segments,
        deadline);
  }

  void shut() {
    objects.failOften(Operation.PUT, 1, ObjectStoreException.Kind.UNREACHABLE);
  }

  /** The process dies; a new one on the same host takes its place. */
  void crash(boolean shut) throws IOException {
    LossySegments left = segments.copy();
    segments.hang(false);
    mount.crash();
    segments = left;
    mount = mounted(shut);
  }

  /** Only the worker dies, so programs keep their handles. */
  void crashWorker() throws IOException {
    MountState left = mount.vfs.state().afterCrash();
    segments = segments.copy();
    mount.meta.detach();
    mount.crash();
    mount =
        new LocalMount(
            cluster,
            fileSystem,
            store -> objects = new FaultyObjectStore(store, 1),
            segments,
            left);
  }

  /** The process dies; a new one finds the journal as it was before. */
  void crashBackTo(LossySegments before) throws IOException {
    segments.failForces(false);
    segments.failCuts(false);
    mount.crash();
    segments = before;
    mount = mounted(false);
  }

  /** Nothing more can be made safe, nor taken back. */
  void failJournalsDisk() {
    segments.failForces(true);
    segments.failCuts(true);
  }

  void awaitUploaded() throws InterruptedException {
    objects.heal();
    assertThat(mount.data.backlog().awaitUploaded(LONG)).as("all is uploaded").isTrue();
  }

  static void awaitThat(String what, Callable<Boolean> condition) throws Exception {
    long until = System.nanoTime() + LONG.toNanos();
    while (!condition.call()) {
      assertThat(System.nanoTime()).as(what).isLessThan(until);
      LockSupport.parkNanos(5_000_000);
    }
  }

  /** Whether the thread waits for a file's pending blocks to make progress. */
  static boolean waitsForPendingBlocks(Thread thread) {
    return BlockedThreads.waitsOn(thread, FileWriteLock.class);
  }

  WriteBackBacklogStats staged() {
    return mount.data.backlog().staged().orElseThrow();
  }

  static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  static byte[] random(long seed, int length) {
    byte[] bytes = new byte[length];
    new SplittableRandom(seed).nextBytes(bytes);
    return bytes;
  }

  InodeId write(String file, byte[] content) throws IOException {
    Vfs vfs = mount.vfs;
    OpenResult opened = vfs.handles().createOpen(CALLER, vfs.root(), name(file), 0644);
    InodeId inode = vfs.handles().inodeOf(opened.handle());
    vfs.writes().write(opened.handle(), 0, ByteBuffer.wrap(content));
    vfs.writes().flushOnClose(opened.handle());
    vfs.handles().release(opened.handle());
    return inode;
  }

  void overwrite(InodeId inode, long offset, byte[] content) throws IOException {
    Vfs vfs = mount.vfs;
    OpenResult opened = vfs.handles().open(inode, OpenMode.WRITE);
    vfs.writes().write(opened.handle(), offset, ByteBuffer.wrap(content));
    vfs.writes().flushOnClose(opened.handle());
    vfs.handles().release(opened.handle());
  }

  static byte[] read(LocalMount where, InodeId inode) throws IOException {
    OpenResult opened = where.vfs.handles().open(inode, OpenMode.READ);
    try {
      // With room for bytes that a faulty read returns beyond the end.
      ByteBuffer dst =
          ByteBuffer.allocate((int) where.vfs.attributes().get(inode).length() + (1 << 20));
      while (where.vfs.reads().read(opened.handle(), dst.position(), dst) > 0) {}
      return Arrays.copyOf(dst.array(), dst.position());
    } finally {
      where.vfs.handles().release(opened.handle());
    }
  }

  long lengthElsewhere(InodeId inode) throws IOException {
    other.dropCaches();
    return other.vfs.attributes().get(inode).length();
  }

  static SetAttributes.Builder set(InodeId inode) {
    return SetAttributes.newBuilder().setInode(inode.value());
  }

  /** A read of part of a file, by somebody who has just opened it. */
  static byte[] read(LocalMount where, InodeId inode, long offset, int length) throws IOException {
    OpenResult opened = where.vfs.handles().open(inode, OpenMode.READ);
    try {
      where.vfs.attributes().get(inode);
      ByteBuffer dst = ByteBuffer.allocate(length);
      where.vfs.reads().read(opened.handle(), offset, dst);
      return dst.array();
    } finally {
      where.vfs.handles().release(opened.handle());
    }
  }
}
