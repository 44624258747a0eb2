package io.curvefs.cli.clone;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cli.local.FileStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs on a local file system, where copy_file_range(2) may copy the data. */
class TreeClonerTest implements TreeCloner.CloneListener {
  private final List<IOException> skipped = new ArrayList<>();

  @Override
  public void progressed(CloneTotals soFar) {}

  @Override
  public void skipped(IOException reason) {
    skipped.add(reason);
  }

  @Test
  void directories_get_their_attributes_after_their_entries(@TempDir Path top) throws IOException {
    Path original = top.resolve("original");
    List<String> directories = List.of("", "a", "a/b", "empty");
    for (String directory : directories) {
      Files.createDirectories(original.resolve(directory));
    }
    Files.createLink(
        original.resolve("link"), Files.writeString(original.resolve("a/b/file"), "x"));
    for (String directory : directories) {
      Files.setLastModifiedTime(original.resolve(directory), FileTime.fromMillis(1000));
    }

    Path copy = top.resolve("copy");
    assertThat(new TreeCloner(2, this).run(original, copy).entries()).isEqualTo(6);

    assertThat(skipped).isEmpty();
    assertThat(copy.resolve("link")).hasContent("x");
    assertThat(FileStatus.of(copy.resolve("link")).links()).isEqualTo(2);
    for (String directory : directories) {
      assertThat(Files.getLastModifiedTime(copy.resolve(directory)).toMillis()).isEqualTo(1000);
    }
  }

  @Test
  void a_failure_of_the_walk_ends_the_clone(@TempDir Path top) throws IOException {
    Path copy = Files.createDirectory(top.resolve("inside")).resolve("copy");
    assertThatThrownBy(() -> new TreeCloner(2, this).run(top, copy))
        .hasMessage(copy + ": the destination is inside the source");
  }
}
