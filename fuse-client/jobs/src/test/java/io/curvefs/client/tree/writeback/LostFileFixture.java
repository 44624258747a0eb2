package io.curvefs.client.tree.writeback;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HeldJournal;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.PendingWrite;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** Saves checkpoints with live and lost marks, on a file system whose trash is off. */
abstract class LostFileFixture {
  static final int OWNER = 1000;
  static final long LIVE_WRITER = 1;
  static final long LOST_WRITER = 2;

  private static LocalCluster cluster;
  static LocalMount mount;
  private static int number;

  InodeId top;

  @BeforeAll
  static void mount(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 2);
    cluster.createFileSystem("loss");
    mount = new LocalMount(cluster, "loss");
    mount
        .meta
        .pendingWrites()
        .hold(
            () -> HeldJournal.newBuilder().addWriters(LIVE_WRITER).setAcceptsWrites(true).build());
    while (!mount.meta.pendingWrites().isAvailable()) {
      mount.meta.scheduler().pause(Duration.ofMillis(50));
    }
  }

  @AfterAll
  static void unmount() throws IOException {
    mount.close();
    cluster.close();
  }

  @BeforeEach
  void makeTop() throws IOException {
    top = directory(InodeId.ROOT, "run" + ++number);
  }

  static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  static InodeId make(InodeId parent, String name, FileType type) throws IOException {
    nextMillisecond();
    return mount
        .vfs
        .entries()
        .make(new CallerIdentity(OWNER, OWNER), parent, name(name), type, 0755, 0)
        .id();
  }

  static InodeId directory(InodeId parent, String name) throws IOException {
    return make(parent, name, FileType.DIRECTORY);
  }

  /** Creates a file with a writer's mark, or an uploaded one for writer 0. */
  static InodeId file(InodeId parent, String name, long writer) throws IOException {
    return file(parent, name, writer, 9);
  }

  static InodeId file(InodeId parent, String name, long writer, int bytes) throws IOException {
    nextMillisecond();
    long handle =
        mount
            .vfs
            .handles()
            .createOpen(new CallerIdentity(OWNER, OWNER), parent, name(name), 0644)
            .handle();
    if (writer == 0) {
      mount.vfs.writes().write(handle, 0, ByteBuffer.allocate(bytes));
      mount.vfs.trees().drainAll();
    }
    mount.vfs.handles().release(handle);
    InodeId file = mount.namespace.fetchChild(parent, name(name));
    if (writer != 0) {
      mark(file, PendingWrite.newBuilder().setWriter(writer).setLength(bytes));
    }
    return file;
  }

  static void mark(InodeId file, PendingWrite.Builder write) throws IOException {
    MarkPending.Builder mark =
        MarkPending.newBuilder().setInode(file.value()).setWrite(write.setSequence(1));
    assertThat(mount.namespace.content().markPending(mark)).isNotNull();
    // A new coordinator reports no loss at first.
    while (write.getWriter() == LOST_WRITER
        && mount
                .meta
                .pendingWrites()
                .list(mount.meta.groupOf(file), ByteString.EMPTY)
                .getLostWritersCount()
            == 0) {
      mount.meta.scheduler().pause(Duration.ofMillis(50));
    }
  }

  /** Removes in a later millisecond than the previous step. */
  static void asOwner(DeleterScope.Work<IOException> removal) throws IOException {
    nextMillisecond();
    DeleterScope.run(Deleter.newBuilder().setUid(OWNER).build(), removal);
    nextMillisecond();
  }

  static void nextMillisecond() {
    long now = WallClock.SYSTEM.millis();
    while (WallClock.SYSTEM.millis() < now + 2) {
      Thread.onSpinWait();
    }
  }

  InodeId saveDirectory(String name, long writer) throws IOException {
    InodeId step = directory(top, name);
    file(step, "shard-0", 0);
    file(step, "shard-1", writer);
    return step;
  }

  void removeDirectory(String name) throws IOException {
    InodeId step = child(name);
    for (String shard : names(step)) {
      asOwner(() -> mount.vfs.entries().unlink(step, name(shard)));
    }
    asOwner(() -> mount.vfs.entries().removeDirectory(top, name(name)));
  }

  InodeId saveByRename(long writer) throws IOException {
    InodeId file = file(top, "tmp", writer);
    asOwner(() -> mount.vfs.entries().rename(top, name("tmp"), top, name("ckpt")));
    return file;
  }

  InodeId child(String name) throws IOException {
    return mount.namespace.fetchChild(top, name(name));
  }

  static List<String> names(InodeId directory) throws IOException {
    return mount.namespace.listWithAttributes(directory, ByteString.EMPTY).entries().stream()
        .map(entry -> entry.name().toStringUtf8())
        .toList();
  }
}
