package io.curvefs.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.cli.Curvefs;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalVolumeMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenResult;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SpaceCheck;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Metaservers that are backed up in the middle of changes across groups, and restored. */
@Timeout(120)
@Tag("extended")
class BackupTest {
  private static final int FILES = 40;
  private static final int DIRECTORIES = 8;
  private static final int MOVERS = 4;

  /** How names begin of files that come and go. */
  private static final String WRITTEN = "written";

  /** Changes that are under way for sure when the backup begins, and again when it has ended. */
  private static final int CHANGES_MIN = 50;

  @TempDir Path directory;

  private final AtomicBoolean enough = new AtomicBoolean();
  private final AtomicLong changes = new AtomicLong();

  @Test
  void what_is_restored_is_one_state_of_all_groups() throws Exception {
    restoresOneState(1);
  }

  @Test
  @Tag("long") // of three, some lead one group and some another
  void what_three_metaservers_restore_is_one_state_of_all_groups() throws Exception {
    restoresOneState(3);
  }

  private void restoresOneState(int count) throws Exception {
    Path file = directory.resolve("night.backup");
    try (LocalCluster cluster = LocalCluster.start(directory, count, 3)) {
      cluster.createVolumeFileSystem("fast", 4, 400);
      cluster.awaitGroups();
      String servers =
          cluster.addresses().stream().map(HostPort::toString).collect(Collectors.joining(","));
      try (LocalVolumeMount mount = new LocalVolumeMount(cluster, "fast")) {
        NamespaceClient names = mount.namespace;
        List<InodeId> directories =
            IntStream.range(0, DIRECTORIES)
                .mapToObj(i -> create(names, InodeId.ROOT, "d" + i, FileType.DIRECTORY))
                .toList();
        for (int i = 0; i < FILES; i++) {
          create(names, directories.get(0), "f" + i, FileType.REGULAR);
        }
        List<CompletableFuture<Void>> work = new ArrayList<>();
        for (int mover = 0; mover < MOVERS; mover++) {
          int first = mover;
          work.add(CompletableFuture.runAsync(() -> move(names, directories, first)));
        }
        work.add(CompletableFuture.runAsync(() -> writeAndRemove(mount.vfs, directories.get(1))));
        awaitChanges(work);
        assertThat(Curvefs.run("backup", file.toString(), "--no-auth", "--meta", servers)).isZero();
        awaitChanges(work);
        enough.set(true);
        work.forEach(CompletableFuture::join);
      }

      for (ServerId server : cluster.running()) {
        cluster.stop(server);
        Path data = directory.resolve("server-" + server);
        Files.move(data, directory.resolve("old-" + server));
        assertThat(Curvefs.run("restore", file.toString(), "--data-dir", data.toString())).isZero();
      }
      for (int id = 1; id <= count; id++) {
        cluster.start(new ServerId(id));
      }
      try (MetaClient meta = cluster.connect("fast")) {
        NamespaceClient names = new NamespaceClient(meta, MetaOptions.DEFAULTS);
        List<String> found = new ArrayList<>();
        for (String name : list(names, InodeId.ROOT)) {
          found.addAll(list(names, names.child(InodeId.ROOT, ByteString.copyFromUtf8(name))));
        }
        found.removeIf(name -> name.startsWith(WRITTEN));
        assertThat(found)
            .containsExactlyInAnyOrderElementsOf(
                IntStream.range(0, FILES).mapToObj(i -> "f" + i).toList());
        create(names, InodeId.ROOT, "new", FileType.DIRECTORY);
      }
      for (SpaceCheck check : cluster.checkSpace("fast")) {
        assertThat(check.getProblemsList()).isEmpty();
      }
    }
  }

  private void awaitChanges(List<CompletableFuture<Void>> work) throws InterruptedException {
    long until = changes.get() + CHANGES_MIN;
    while (changes.get() < until) {
      work.stream().filter(CompletableFuture::isDone).forEach(CompletableFuture::join);
      Thread.sleep(1);
    }
  }

  private static InodeId create(NamespaceClient names, InodeId parent, String name, FileType type) {
    try {
      return names
          .mutator()
          .create(
              Create.newBuilder()
                  .setParent(parent.value())
                  .setName(ByteString.copyFromUtf8(name))
                  .setType(type)
                  .setMode(0755))
          .id();
    } catch (IOException e) {
      throw new CompletionException(e);
    }
  }

  private static List<String> list(NamespaceClient names, InodeId parent) throws IOException {
    return names.listWithAttributes(parent, ByteString.EMPTY).entries().stream()
        .map(entry -> entry.name().toStringUtf8())
        .toList();
  }

  /** Each mover has files of its own, and moves them between directories of different groups. */
  private void move(NamespaceClient names, List<InodeId> directories, int first) {
    Random random = new Random(first);
    int[] places = new int[FILES];
    try {
      while (!enough.get()) {
        int file = first + random.nextInt(FILES / MOVERS) * MOVERS;
        int to = random.nextInt(DIRECTORIES);
        ByteString name = ByteString.copyFromUtf8("f" + file);
        names.mutator().rename(directories.get(places[file]), name, directories.get(to), name);
        places[file] = to;
        changes.incrementAndGet();
      }
    } catch (IOException e) {
      throw new CompletionException(e);
    }
  }

  private void writeAndRemove(Vfs vfs, InodeId parent) {
    CallerIdentity root = new CallerIdentity(0, 0);
    try {
      for (int i = 0; !enough.get(); i++) {
        ByteString name = ByteString.copyFromUtf8(WRITTEN + i % 20);
        if (i >= 20) {
          vfs.entries().unlink(parent, name);
        }
        OpenResult file = vfs.handles().createOpen(root, parent, name, 0644);
        vfs.writes().write(file.handle(), 0, ByteBuffer.allocate(1 + i % 7 * 10_000));
        vfs.handles().release(file.handle());
      }
    } catch (IOException e) {
      throw new CompletionException(e);
    }
  }
}
