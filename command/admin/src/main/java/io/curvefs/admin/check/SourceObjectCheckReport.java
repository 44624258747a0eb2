package io.curvefs.admin.check;

import io.curvefs.admin.check.ImportedObjectVerifier.SourceProblem;
import io.curvefs.admin.check.ImportedObjectVerifier.StaleObject;
import io.curvefs.admin.check.SourceObjectCheck.FirstChunk;
import io.curvefs.admin.check.SourceObjectCheck.SourceCheckResult;
import io.curvefs.admin.inspect.InodeWithPaths;
import io.curvefs.admin.inspect.SourceCommandLines;
import io.curvefs.admin.inspect.SourceObjectDescription;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.slice.ImportSources;
import io.curvefs.slice.ImportedFiles;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The part of the output of {@code fsck} that concerns imported files.
 *
 * @param staleFiles sorted by path
 */
record SourceObjectCheckReport(
    FileSystem fileSystem, SourceCheckResult findings, List<StaleFile> staleFiles) {
  private static final int COMMANDS_SHOWN_MAX = 20;

  /** A file, and an object that it needs and cannot read. */
  record StaleFile(InodeWithPaths file, SourceObjectDescription object, SourceProblem problem) {
    /** Returns the import that repairs the file; empty if an import would not touch it. */
    Optional<String> refreshCommand() {
      ImportSource source = object.source();
      if (source == null
          || problem == SourceProblem.ARCHIVED
          || file.inode().getExtras().hasSnapshot()
          || file.inode().getExtras().getImported().getModified()
          || !isImportOfObject(source)) {
        return Optional.empty();
      }
      return file.paths().stream()
          .flatMap(path -> refreshCommand(source, path).stream())
          .findFirst();
    }

    private boolean isImportOfObject(ImportSource source) {
      String key = ImportSources.fullKey(source, object.object());
      return Stream.concat(
              Stream.of(ImportSources.location(source)), source.getFormerLocationsList().stream())
          .anyMatch(location -> ImportedFiles.isImportOf(file.inode(), location.getBucket(), key));
    }

    /** Names the highest directory below which the path and the key agree. */
    private Optional<String> refreshCommand(ImportSource source, String path) {
      String key = "/" + object.object().getKey();
      for (int slash = 0; slash >= 0; slash = key.indexOf('/', slash + 1)) {
        String relative = key.substring(slash);
        if (path.endsWith(relative)) {
          String directory = path.substring(0, path.length() - relative.length() + 1);
          return Optional.of(
              SourceCommandLines.refresh(source, key.substring(1, slash + 1), directory));
        }
      }
      return Optional.empty();
    }
  }

  static SourceObjectCheckReport of(
      UncachedMetadataReader reads, SourceCheckResult findings, TaskProgressListener progress)
      throws IOException {
    Map<Long, List<StaleObject<FirstChunk>>> byFile =
        findings.staleObjects().stream()
            .collect(Collectors.groupingBy(one -> one.file().id().value()));
    List<StaleFile> files = new ArrayList<>();
    for (InodeWithPaths file : InodeWithPaths.all(reads, byFile.keySet(), progress)) {
      for (StaleObject<FirstChunk> stale : byFile.getOrDefault(file.id(), List.of())) {
        files.add(
            new StaleFile(
                file,
                SourceObjectDescription.of(reads.fileSystem(), stale.object()),
                stale.problem()));
      }
    }
    return new SourceObjectCheckReport(reads.fileSystem(), findings, files);
  }

  boolean isConsistent() {
    return findings.stale() == 0 && findings.unreadableSources().isEmpty();
  }

  JsonObject toJson() {
    List<JsonObject> unreadable = new ArrayList<>();
    findings
        .unreadableSources()
        .forEach(
            (id, why) -> unreadable.add(new JsonObject().with("url", url(id)).with("reason", why)));
    return new JsonObject()
        .with("imported_objects", findings.objects())
        .with("imported_bytes", findings.bytes())
        .with("stale_objects", findings.stale())
        .with(
            "stale_files",
            staleFiles.stream()
                .map(
                    stale ->
                        stale
                            .file
                            .toJson()
                            .with("problem", stale.problem.name().toLowerCase(Locale.ROOT))
                            .with("refreshable", stale.refreshCommand().isPresent())
                            .with("source_object", stale.object.toJson()))
                .toList())
        .with("unreadable_sources", unreadable);
  }

  private String url(int source) {
    return ImportSources.find(fileSystem, source)
        .map(ImportSources::url)
        .orElse("(removed source)");
  }

  /** Prints each problem. */
  void printFindings() {
    for (StaleFile stale : staleFiles) {
      System.out.printf(
          "%s: %s %s%n", stale.file, TerminalEscaper.escape(stale.object.url()), problem(stale));
    }
    if (findings.stale() > findings.staleObjects().size()) {
      System.out.printf("and %d more%n", findings.stale() - findings.staleObjects().size());
    }
    findings
        .unreadableSources()
        .forEach(
            (id, why) ->
                System.out.println(TerminalEscaper.escape(url(id) + " cannot be read: " + why)));
  }

  /** Returns the end of the line with the totals. */
  String totals() {
    return findings.objects() == 0
        ? ""
        : ", and %s in %d imported objects"
            .formatted(ByteSize.text(findings.bytes()), findings.objects());
  }

  private static String problem(StaleFile stale) {
    String manual =
        stale.refreshCommand().isPresent()
            ? ""
            : "; an import keeps files that were changed, renamed or cloned, so restore the object"
                + " or remove the file";
    return switch (stale.problem) {
      case CHANGED -> "has changed since the import" + manual;
      case MISSING -> "was deleted after the import" + manual;
      case ARCHIVED -> "is archived: restore it in the object store";
    };
  }

  /** Prints the verdict for an inconsistent file system, with the commands that repair it. */
  void printFixes() {
    if (findings.stale() > 0) {
      System.out.printf(
          "'%s' is NOT consistent: imported objects that cannot be read: %d%n",
          fileSystem.getName(), findings.stale());
      Map<String, Boolean> needsDelete = new TreeMap<>();
      for (StaleFile stale : staleFiles) {
        stale
            .refreshCommand()
            .ifPresent(
                command ->
                    needsDelete.merge(
                        command, stale.problem == SourceProblem.MISSING, Boolean::logicalOr));
      }
      if (!needsDelete.isEmpty()) {
        System.out.println("to follow the source, with MOUNT as the mount point:");
        needsDelete.entrySet().stream()
            .limit(COMMANDS_SHOWN_MAX)
            .forEach(
                each ->
                    System.out.println(
                        "  " + each.getKey() + (each.getValue() ? " --delete" : "")));
      }
    }
    if (!findings.unreadableSources().isEmpty()) {
      System.out.printf(
          "'%s' is NOT consistent: import sources that cannot be read: %d%n",
          fileSystem.getName(), findings.unreadableSources().size());
      for (int id : findings.unreadableSources().keySet()) {
        ImportSources.find(fileSystem, id)
            .map(source -> SourceCommandLines.setKeys(fileSystem.getName(), source))
            .ifPresent(command -> System.out.println("  to replace its keys: " + command));
      }
    }
  }
}
