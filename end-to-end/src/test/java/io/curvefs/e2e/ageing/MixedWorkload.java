package io.curvefs.e2e.ageing;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.testing.TestSeed;
import java.io.ByteArrayOutputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.channels.FileLock;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;

/** The work of one cycle. Each cycle uses new names and data, and ends in the same tree. */
final class MixedWorkload {
  private static final int FILES = 60;
  private static final int DIRECTORIES = 6;
  private static final int CHECKPOINT_BYTES = 9 << 20;
  private static final int APPENDS = 20;
  private static final int LOCKS = 10;

  private final Random random = new Random(TestSeed.get());
  private final Mount writer;
  private final Mount reader;
  private final Mount volume;

  /** The writer and the reader share a file system in a bucket. */
  MixedWorkload(Mount writer, Mount reader, Mount volume) {
    this.writer = writer;
    this.reader = reader;
    this.volume = volume;
  }

  void run(int cycle) throws IOException {
    String name = "run-" + cycle;
    try {
      train(writer.path(name), reader.path(name));
      train(volume.path(name), volume.path(name));
      contendForLocks(name);
      runCommands(name);
    } finally {
      Shell.run("rm", "-rf", writer.path(name), volume.path(name)); // checked below
    }
    for (Mount mount : List.of(writer, volume)) {
      assertThat(Shell.bash(mount.root(), "ls -A").lines()).containsExactly("checkpoint");
    }
  }

  /** Writes to a new directory, and checks the results through a view of it. */
  private void train(Path directory, Path view) throws IOException {
    createTree(directory.resolve("tree"), view.resolve("tree"));
    appendLogs(directory, view);

    byte[] checkpoint = bytes(CHECKPOINT_BYTES);
    Path saved = Files.write(directory.resolve("saved"), checkpoint);
    verify(view.resolve("saved"), checkpoint);
    Files.move(saved, directory.resolveSibling("checkpoint"), StandardCopyOption.ATOMIC_MOVE);
  }

  private void createTree(Path tree, Path view) throws IOException {
    Map<String, byte[]> files = new TreeMap<>();
    for (int i = 0; i < FILES; i++) {
      String name = i % DIRECTORIES + "/" + i;
      files.put(name, bytes(i % 4 == 0 ? 200_000 : 2_000));
      Files.createDirectories(tree.resolve(name).getParent());
      Files.write(tree.resolve(name), files.get(name));
    }
    for (Map.Entry<String, byte[]> file : files.entrySet()) {
      verify(view.resolve(file.getKey()), file.getValue());
      assertThat(view.resolve(file.getKey() + ".missing")).doesNotExist();
    }
    Files.setAttribute(tree.resolve("0/0"), "user:label", bytes(20));
    Shell.bash(tree, "ln 0/0 1/link; ln -s 0/0 symlink; mv 2 3/; truncate -s 99 4/4; cp 0/0 copy");
    Shell.bash(view, "ls . 5; stat -f .");
  }

  private void appendLogs(Path directory, Path view) throws IOException {
    ByteArrayOutputStream expected = new ByteArrayOutputStream();
    try (FileOutputStream open =
        new FileOutputStream(directory.resolve("open.log").toFile(), true)) {
      for (int i = 0; i < APPENDS; i++) {
        byte[] line = bytes(1_000);
        expected.write(line);
        open.write(line);
        open.getFD().sync();
        Files.write(
            directory.resolve("reopened.log"),
            line,
            StandardOpenOption.CREATE,
            StandardOpenOption.APPEND);
      }
      Files.delete(directory.resolve("open.log"));
    }
    verify(view.resolve("reopened.log"), expected.toByteArray());
  }

  private void contendForLocks(String directory) throws IOException {
    for (int i = 0; i < LOCKS; i++) {
      String name = directory + "/lock-" + i;
      try (RandomAccessFile first = new RandomAccessFile(writer.path(name).toFile(), "rw");
          RandomAccessFile second = new RandomAccessFile(reader.path(name).toFile(), "rw")) {
        FileLock held = first.getChannel().lock();
        assertThat(second.getChannel().tryLock()).isNull();
        held.release();
        second.getChannel().lock(); // until the close
      }
    }
  }

  private void runCommands(String directory) throws IOException {
    Path subtree = writer.path(directory + "/tree/0");
    curvefs("clone", subtree, writer.path(directory + "/clone")).ok();
    curvefs("snapshot", "create", subtree, "v1").ok();
    Files.delete(subtree.resolve("6"));
    curvefs("snapshot", "restore", subtree, "v1", writer.path(directory + "/restored")).ok();
    curvefs("snapshot", "delete", subtree, "v1").ok();
    curvefs("warmup", "evict", reader.path(directory + "/clone")).ok();
    curvefs("warmup", "add", reader.path(directory + "/clone")).ok();
    curvefs("remove", writer.path(directory + "/clone")).ok();
  }

  private static void verify(Path file, byte[] expected) throws IOException {
    assertThat(Arrays.mismatch(Files.readAllBytes(file), expected))
        .as("the first wrong byte of %s", file)
        .isEqualTo(-1);
  }

  private byte[] bytes(int count) {
    byte[] bytes = new byte[count];
    random.nextBytes(bytes);
    return bytes;
  }
}
