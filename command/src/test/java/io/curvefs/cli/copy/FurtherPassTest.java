package io.curvefs.cli.copy;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardCopyOption.COPY_ATTRIBUTES;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.tree.importing.ImportFilter;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.ImportTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What the command decides about an earlier copy, for which a local directory stands in. */
class FurtherPassTest {
  private static final ImportFilter NO_FILTER = new ImportFilter(ImportTree.getDefaultInstance());

  @TempDir Path directory;
  private Path source;
  private Path copy;

  @BeforeEach
  void createTrees() throws IOException {
    source = Files.createDirectory(directory.resolve("source")).toRealPath();
    copy = Files.createDirectory(directory.resolve("copy")).toRealPath();
  }

  @Test
  void what_the_source_links_to_through_another_mount_stays() throws IOException {
    Path view = directory.resolve("view");
    for (Path mount : List.of(copy, view)) {
      Files.createDirectories(mount.resolve("data"));
      write(mount.resolve("data/only"));
      write(mount.resolve("file"));
      setLocation(mount, "uuid:/team");
      setLocation(mount.resolve("data"), "uuid:/team/data");
    }
    Files.createSymbolicLink(source.resolve("data"), view.resolve("data"));
    Files.createSymbolicLink(source.resolve("file"), view.resolve("file"));

    try (CopyReport report = new CopyReport(false, false)) {
      new ExtraEntryRemover(source, NO_FILTER, new TreeComparison(report), report, false).run(copy);
    }

    assertThat(copy.resolve("data/only")).exists();
    assertThat(sentEntries())
        .filteredOn(entry -> !entry.getPath().isEmpty())
        .extracting(CopyEntry::getProblem)
        .containsExactly(ExtraEntries.LINKED, ExtraEntries.LINKED);
  }

  @Test
  void hard_links_that_the_source_has_separated_are_not_all_unchanged() throws IOException {
    separateLinksInSource();

    assertThat(sentEntries()).filteredOn(CopyEntry::getUnchanged).hasSize(1);
    try (CopyReport report = new CopyReport(false, true);
        CopyEntryScanner scanner = scanner(copy)) {
      new CopyPreview(ReplacementRule.OUTDATED, false, report).run(scanner);
      assertThat(report.count("files")).isOne();
    }
  }

  @Test
  void the_check_finds_hard_links_that_the_source_has_separated() throws IOException {
    separateLinksInSource();

    assertThat(check().listed().values()).singleElement().asString().contains("hard link");
  }

  @Test
  void a_hard_link_from_outside_the_copy_is_no_difference() throws IOException {
    write(source.resolve("a"));
    Files.createLink(directory.resolve("backup"), write(copy.resolve("a")));

    assertThat(sentEntries()).filteredOn(CopyEntry::getUnchanged).hasSize(1);
    assertThat(check().differences()).isZero();
  }

  private void separateLinksInSource() throws IOException {
    Files.copy(write(source.resolve("a")), source.resolve("b"), COPY_ATTRIBUTES);
    Files.createLink(copy.resolve("b"), write(copy.resolve("a")));
  }

  private static Path write(Path file) throws IOException {
    return Files.setLastModifiedTime(
        Files.writeString(file, "data"), FileTime.from(Instant.parse("2020-01-01T00:00:00Z")));
  }

  private static void setLocation(Path directory, String location) throws IOException {
    Files.setAttribute(
        directory, ControlXattrs.LOCATION.replace("user.", "user:"), location.getBytes(UTF_8));
  }

  private CopyEntryScanner scanner(@Nullable Path earlier) throws IOException {
    return new CopyEntryScanner(source, earlier, NO_FILTER, EntrySelection.ALL);
  }

  private List<CopyEntry> sentEntries() throws IOException {
    List<CopyEntry> sent = new ArrayList<>();
    try (CopySource entries =
        new DirectorySource(scanner(copy), ReplacementRule.OUTDATED, true, 2)) {
      for (CopyEntry entry = entries.next(); entry != null; entry = entries.next()) {
        sent.add(entry);
      }
    }
    return sent;
  }

  private CopyChecker.CheckResult check() throws IOException {
    try (CopySource entries = new DirectorySource(scanner(null), ReplacementRule.ALL, true, 2)) {
      CopyAclPolicy acls = new CopyAclPolicy(LocalInodes.read(copy), true);
      CopyChecker checker = new CopyChecker(entries, copy, true, true, acls, 2);
      checker.run(count -> {});
      return checker.result();
    }
  }
}
