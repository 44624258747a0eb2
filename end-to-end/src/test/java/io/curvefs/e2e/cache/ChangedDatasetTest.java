package io.curvefs.e2e.cache;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryS3Server;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Another host changes files that mounts with {@code immutable} have partly cached. */
@Timeout(300)
@Tag("extended")
class ChangedDatasetTest {
  private static final Duration SOON = Duration.ofSeconds(60);
  private static final int LENGTH = 300_000;
  private static final String OLD = "o" + LENGTH;

  /** Readers describe content as runs, such as "o16384 n283616". */
  private static final String READERS =
      """
      import ctypes, mmap, os, re
      def runs(data): return ' '.join(f'{chr(m[0][0])}{len(m[0])}' for m in re.finditer(b'o+|n+|[^on]+', data))
      def listed(path): os.stat(path)
      def opened(path): open(path, 'rb').close()
      def begun(path): open(path, 'rb', 0).read(100)
      def whole(path): return runs(open(path, 'rb').read())
      def pieces(path):
          with open(path, 'rb', 0) as f: return runs(b''.join(iter(lambda: f.read(50000), b'')))
      def mapped(path):  # through write(2), so that a failed page fault gives EFAULT, not SIGBUS
          with open(path, 'rb') as f, open(ctypes.CDLL(None).memfd_create(b'copy', 0), 'w+b', 0) as copy:
              rest = memoryview(mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ))
              while rest: rest = rest[copy.write(rest):]
              copy.seek(0)
              return runs(copy.read())
      """;

  private static Mount writer;

  /** Mounts that are notified of changes. */
  private static List<Mount> leased;

  private static List<Mount> unleased;
  private static Mount passthrough;

  /**
   * @param use what the reading host did with the file before the change
   * @param length of the new content
   */
  private record Case(String use, String change, int length, String reader) {
    String name() {
      return String.join("-", use, change, Integer.toString(length), reader);
    }

    String changed() {
      return change.equals("removed") ? "ENOENT" : "n" + length;
    }
  }

  @BeforeAll
  static void mount() {
    Cluster cluster = SharedCluster.get();
    String name = SharedCluster.newFileSystem(Storage.BUCKET);
    writer = cluster.unmounted(name);
    passthrough = cluster.unmounted(name, "immutable,passthrough");
    leased = List.of(passthrough, cluster.unmounted(name, "immutable,no_open,cache_size=0"));
    unleased =
        List.of(
            cluster.unmounted(name, "immutable,noleases,cache_size=0"),
            cluster.unmounted(name, "immutable,noleases,no_open,cache_size=0"));
    Mount.mountAll(all());
  }

  private static Mount[] all() {
    return new Mount[] {writer, leased.get(0), leased.get(1), unleased.get(0), unleased.get(1)};
  }

  @AfterAll
  static void unmount() {
    Mount.unmountAll(all());
  }

  private static String call(Python program, String function, Path file) {
    return program.ask("%s('%s')".formatted(function, file));
  }

  private static List<Case> write(String directory, String... readers) throws IOException {
    Files.createDirectory(writer.path(directory));
    List<Case> cases = new ArrayList<>();
    for (String use : List.of("listed", "opened", "begun")) {
      for (String reader : readers) {
        for (int length : List.of(LENGTH, 400_000, 200_000)) {
          cases.add(new Case(use, "rewritten", length, reader));
        }
        cases.add(new Case(use, "renamed", 400_000, reader));
        cases.add(new Case(use, "removed", 0, reader));
      }
    }
    for (Case file : cases) {
      Files.writeString(writer.path(directory).resolve(file.name()), "o".repeat(LENGTH));
    }
    return cases;
  }

  private static void change(String directory, Case file) throws IOException {
    Path path = writer.path(directory).resolve(file.name());
    String content = "n".repeat(file.length);
    switch (file.change) {
      case "rewritten" -> Files.writeString(path, content);
      case "renamed" ->
          Files.move(
              Files.writeString(path.resolveSibling("new"), content),
              path,
              StandardCopyOption.ATOMIC_MOVE);
      default -> Files.delete(path);
    }
  }

  private static void use(Python program, List<Mount> mounts, String directory, List<Case> cases) {
    for (Mount mount : mounts) {
      for (Case file : cases) {
        assertThat(call(program, file.use, mount.path(directory).resolve(file.name())))
            .isEqualTo("ok");
      }
    }
  }

  @Test
  void without_leases_a_reader_gets_one_version_or_estale_once() throws IOException {
    List<Case> cases = write("unleased", "whole", "pieces", "mapped");
    try (Python program = new Python(READERS)) {
      use(program, unleased, "unleased", cases);
      for (Case file : cases) {
        change("unleased", file);
      }
      SoftAssertions softly = new SoftAssertions();
      for (Mount mount : unleased) {
        for (Case file : cases) {
          Path path = mount.path("unleased").resolve(file.name());
          String result = call(program, file.reader, path);
          if (result.equals(file.reader.equals("mapped") ? "EFAULT" : "ESTALE")) {
            softly
                .assertThat(call(program, file.reader, path))
                .as("%s again", path)
                .isEqualTo(file.changed());
          } else {
            softly.assertThat(result).as("%s", path).isIn(OLD, file.changed());
          }
        }
      }
      softly.assertAll();
    }
  }

  @Test
  void with_leases_a_reader_soon_gets_the_new_content() throws IOException {
    List<Case> cases = write("leased", "whole");
    try (Python program = new Python(READERS)) {
      use(program, leased, "leased", cases);
      for (Case file : cases) {
        change("leased", file);
      }
      Files.writeString(writer.path("leased/last"), "o");
      leased.forEach(mount -> call(program, "whole", mount.path("leased/last")));
      Files.writeString(writer.path("leased/last"), "n");
      for (Mount mount : leased) {
        Await.until(
            "the last change",
            SOON,
            () -> call(program, "whole", mount.path("leased/last")).equals("n1"));
        for (Case file : cases) {
          Path path = mount.path("leased").resolve(file.name());
          // A replaced file stays readable under its cached name for as long as it exists.
          String old = file.change.equals("rewritten") ? file.changed() : OLD;
          assertThat(call(program, "whole", path)).as("%s", path).isIn(file.changed(), old);
        }
      }
    }
  }

  @Test
  void a_refreshed_import_fails_at_most_once_although_the_old_file_is_still_open()
      throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start();
        Python program = new Python(READERS)) {
      MemoryBucket objects = s3.bucket("datasets");
      Runnable refresh =
          () ->
              curvefs(
                      "import",
                      "s3://datasets/set/",
                      writer.path("imported"),
                      "--endpoint",
                      s3.endpoint(),
                      "--anonymous")
                  .ok();
      objects.put("set/shard", "o".repeat(LENGTH));
      refresh.run();
      unleased.forEach(mount -> call(program, "opened", mount.path("imported/shard")));
      program.run("held = open('%s')".formatted(writer.path("imported/shard")));
      objects.put("set/shard", "n".repeat(400_000));
      refresh.run();

      for (Mount mount : unleased) {
        assertThat(call(program, "whole", mount.path("imported/shard"))).isIn("ESTALE", "n400000");
        assertThat(call(program, "whole", mount.path("imported/shard"))).isEqualTo("n400000");
      }
    }
  }

  @Test
  void compaction_causes_no_error() throws IOException {
    try (Python program = new Python(READERS)) {
      program.run("f = open('%s', 'wb', 0)".formatted(writer.path("fragmented")));
      program.run("for i in range(3): f.write(b'o' * 100000); os.fsync(f)");
      program.run("f.close()");
      unleased.forEach(mount -> call(program, "begun", mount.path("fragmented")));
      curvefs("compact", writer.path("fragmented")).ok();

      for (Mount mount : unleased) {
        assertThat(call(program, "whole", mount.path("fragmented"))).isEqualTo(OLD);
      }
    }
  }

  @Test
  void a_file_keeps_its_length_while_it_is_open_with_passthrough() throws IOException {
    try (Python program = new Python(READERS)) {
      for (int length : List.of(200_000, 400_000)) {
        String name = "shard-" + length;
        Path shard = passthrough.path(name);
        Files.writeString(writer.path(name), "o".repeat(LENGTH));
        curvefs("warmup", "add", shard).ok();
        program.run("held = open('%s')".formatted(shard));
        Files.writeString(writer.path(name), "n".repeat(length));

        assertThat(call(program, "mapped", shard)).isEqualTo(OLD);
        assertThat(program.ask("open('%s', 'rb', 0).seek(0, os.SEEK_END)".formatted(shard)))
            .isEqualTo(Integer.toString(LENGTH));
        program.run("held.close()");
        Await.until(
            "the new content",
            SOON,
            () -> {
              String result = call(program, "mapped", shard);
              assertThat(result).isIn(OLD, "n" + length);
              return !result.equals(OLD);
            });
      }
    }
  }
}
