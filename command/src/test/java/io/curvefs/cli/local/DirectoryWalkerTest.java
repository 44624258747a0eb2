package io.curvefs.cli.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.proto.FileType;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Also tests {@link FileStatus}. */
class DirectoryWalkerTest {
  @Test
  void entered_directories_are_walked_depth_first_in_listing_order(@TempDir Path root)
      throws IOException {
    for (String path : List.of("a/b/empty", "a/c", "d/e", "skipped/below")) {
      Files.createDirectories(root.resolve(path));
    }
    Files.createFile(root.resolve("a/file"));
    Files.createSymbolicLink(root.resolve("d/link"), root);

    List<String> steps = new ArrayList<>();
    try (DirectoryWalker<Path> walker = new DirectoryWalker<>()) {
      walker.enter(root, root);
      for (DirectoryWalker.Step<Path> step = walker.next(); step != null; step = walker.next()) {
        if (step instanceof DirectoryWalker.Entry<Path> entry) {
          steps.add(entry.path() + " in " + entry.parent());
          assertThat(walker.isInside(root.resolve("a")::equals))
              .isEqualTo(entry.parent().startsWith(root.resolve("a")));
          if (isWanted(entry.path())) {
            walker.enter(entry.path(), entry.path());
          }
        } else if (step instanceof DirectoryWalker.End<Path> end) {
          steps.add(end.directory() + " ends, empty: " + end.isEmpty());
          assertThat(end.failure()).isNull();
        }
      }
    }
    assertThat(steps).hasSize(9 + 7).isEqualTo(recursiveWalk(root));
  }

  private static boolean isWanted(Path path) throws IOException {
    return FileStatus.of(path).isDirectory() && !path.endsWith("skipped");
  }

  private static List<String> recursiveWalk(Path directory) throws IOException {
    List<String> steps = new ArrayList<>();
    for (Path entry : list(directory)) {
      steps.add(entry + " in " + directory);
      steps.addAll(isWanted(entry) ? recursiveWalk(entry) : List.of());
    }
    steps.add(directory + " ends, empty: " + steps.isEmpty());
    return steps;
  }

  private static List<Path> list(Path directory) throws IOException {
    try (Stream<Path> entries = Files.list(directory)) {
      return entries.toList();
    }
  }

  @Test
  void the_walk_continues_after_a_directory_that_cannot_be_opened(@TempDir Path root)
      throws IOException {
    Path gone = Files.createDirectory(root.resolve("gone"));
    try (DirectoryWalker<String> walker = new DirectoryWalker<>()) {
      walker.enter(root, "root");
      assertThat(walker.next()).isEqualTo(new DirectoryWalker.Entry<>("root", gone));
      Files.delete(gone);
      assertThatThrownBy(() -> walker.enter(gone, "gone")).isInstanceOf(NoSuchFileException.class);
      assertThat(walker.next()).isEqualTo(new DirectoryWalker.End<>("root", false, null));
      assertThat(walker.next()).isNull();
    }
  }

  @Test
  void a_directory_is_open_until_it_ends_or_the_walker_is_closed(@TempDir Path temporary)
      throws IOException {
    Path root = temporary.toRealPath();
    Path middle = root.resolve("middle");
    Path leaf = Files.createDirectories(middle.resolve("leaf"));
    try (DirectoryWalker<Path> walker = new DirectoryWalker<>()) {
      for (Path directory : List.of(root, middle, leaf)) {
        walker.enter(directory, directory);
        assertThat(walker.next()).isNotNull();
      }
      assertThat(openPaths()).contains(root, middle).doesNotContain(leaf);
    }
    assertThat(openPaths()).doesNotContain(root, middle);
  }

  private static List<Path> openPaths() throws IOException {
    List<Path> open = new ArrayList<>();
    for (Path descriptor : list(Path.of("/proc/self/fd"))) {
      try {
        open.add(Files.readSymbolicLink(descriptor));
      } catch (NoSuchFileException e) {
        // closed since the listing
      }
    }
    return open;
  }

  @Test
  void a_status_follows_a_symbolic_link_only_on_request(@TempDir Path root) throws IOException {
    Path file = Files.writeString(root.resolve("file"), "abc");
    Path link = Files.createSymbolicLink(root.resolve("link"), file);
    assertThat(FileStatus.of(link).type()).isEqualTo(FileType.SYMLINK);
    assertThat(FileStatus.of(link, true)).isEqualTo(FileStatus.of(file));
    assertThat(FileStatus.of(Path.of("/dev/null")).type()).isEqualTo(FileType.CHARACTER_DEVICE);
  }

  @Test
  void only_a_write_or_a_replacement_makes_a_new_version(@TempDir Path root) throws IOException {
    Path file = Files.writeString(root.resolve("file"), "abc");
    FileTime modified = Files.getLastModifiedTime(file);
    FileStatus before = FileStatus.of(file);

    Files.setAttribute(file, "unix:mode", 0700);
    Path link = Files.createLink(root.resolve("link"), file);
    assertThat(FileStatus.of(link).isSameVersion(before)).isTrue();
    assertThat(FileStatus.of(link).permissions()).isEqualTo(0700);

    Path twin = Files.setLastModifiedTime(Files.writeString(root.resolve("twin"), "abc"), modified);
    assertThat(FileStatus.of(twin).isSameVersion(before)).isFalse();
    Files.setLastModifiedTime(file, FileTime.fromMillis(0));
    assertThat(FileStatus.of(file).isSameVersion(before)).isFalse();
    Files.setLastModifiedTime(Files.writeString(file, "abcd"), modified);
    assertThat(FileStatus.of(file).isSameVersion(before)).isFalse();
  }
}
