package io.curvefs.admin.check;

import io.curvefs.admin.inspect.InodeWithPaths;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.text.ByteSize;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.SourceBuckets;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * The result of checking a file system's objects in its bucket.
 *
 * @param files the damaged files, sorted by path
 * @param wereRead whether the objects' data was read and verified
 */
public record ObjectIntegrityReport(
    String fileSystem,
    ObjectIntegrityCheck.BucketCheckResult findings,
    List<InodeWithPaths> files,
    SourceObjectCheckReport imports,
    PendingFilesReport pending,
    boolean wereRead) {
  public static ObjectIntegrityReport of(
      SessionlessFileSystemReader reader, boolean read, SortSpace space) throws IOException {
    UncachedMetadataReader reads = new UncachedMetadataReader(reader);
    try (ObjectStore store = reader.openBucket("its space allocation is checked instead");
        ProgressLine bars = new ProgressLine();
        SourceBuckets sources = reads.openSources();
        SourceObjectCheck imports =
            new SourceObjectCheck(reads, sources, read, space, bars::showTask)) {
      ObjectIntegrityCheck.BucketCheckResult findings =
          new ObjectIntegrityCheck(reads, store, read, bars::showTask).run(space, imports::add);
      List<Long> damaged =
          findings.damages().stream().map(each -> each.file().value()).distinct().toList();
      return new ObjectIntegrityReport(
          reads.fileSystem().getName(),
          findings,
          InodeWithPaths.all(reads, damaged, bars::showTask),
          SourceObjectCheckReport.of(reads, imports.finish(), bars::showTask),
          PendingFilesReport.of(reads, bars::showTask),
          read);
    }
  }

  public boolean isConsistent() {
    return findings.damaged() == 0 && imports.isConsistent() && pending.lost().isEmpty();
  }

  private Map<Long, List<ObjectIntegrityCheck.DamagedObject>> byFile() {
    return findings.damages().stream()
        .sorted(Comparator.comparingLong(ObjectIntegrityCheck.DamagedObject::offset))
        .collect(Collectors.groupingBy(damage -> damage.file().value()));
  }

  public JsonObject toJson() {
    Map<Long, List<ObjectIntegrityCheck.DamagedObject>> damages = byFile();
    JsonObject described =
        new JsonObject()
            .with("file_system", fileSystem)
            .with("sound", isConsistent())
            .with("files", findings.files())
            .with("objects", findings.objects())
            .with("size_bytes", findings.bytes())
            .with("read_bytes", findings.bytesRead())
            .withIf(wereRead, "unverified_objects", findings.unverified())
            .with("damaged_objects", findings.damaged())
            .with(
                "damaged_files",
                files.stream()
                    .map(
                        file ->
                            file.toJson()
                                .with(
                                    "objects",
                                    damages.getOrDefault(file.id(), List.of()).stream()
                                        .map(ObjectIntegrityReport::toJson)
                                        .toList()))
                    .toList());
    described.putAll(imports.toJson());
    described.putAll(pending.toJson());
    return described;
  }

  private static JsonObject toJson(ObjectIntegrityCheck.DamagedObject damage) {
    return new JsonObject()
        .with("object", ObjectKeys.block(damage.object()))
        .with("problem", damage.problem().name().toLowerCase(Locale.ROOT))
        .with("offset_bytes", damage.offset())
        .with("length_bytes", damage.length())
        .with("expected_bytes", damage.object().blockLength())
        .with("found_bytes", damage.foundBytes());
  }

  public void print() {
    Map<Long, List<ObjectIntegrityCheck.DamagedObject>> damages = byFile();
    for (InodeWithPaths file : files) {
      for (ObjectIntegrityCheck.DamagedObject damage : damages.getOrDefault(file.id(), List.of())) {
        System.out.printf(
            "%s: %d bytes at offset %d: %s %s%n",
            file,
            damage.length(),
            damage.offset(),
            ObjectKeys.block(damage.object()),
            problem(damage));
      }
    }
    if (findings.damaged() > findings.damages().size()) {
      System.out.printf("and %d more%n", findings.damaged() - findings.damages().size());
    }
    imports.printFindings();
    pending.printFindings();
    System.out.printf(
        "%d files need %d objects of %s%s%n",
        findings.files(), findings.objects(), ByteSize.text(findings.bytes()), imports.totals());
    if (findings.unverified() > 0) {
      System.out.printf(
          "%d objects have no checksum, so their data is NOT verified. They were copied without"
              + " their user metadata: copy them again with it%n",
          findings.unverified());
    }
    if (isConsistent()) {
      System.out.printf("'%s' is consistent: every object exists, %s%n", fileSystem, verified());
    } else if (findings.damaged() > 0) {
      System.out.printf(
          "'%s' is NOT consistent: damaged objects: %d. Restore them in the bucket from a"
              + " backup or an older object version, or rewrite those files%n",
          fileSystem, findings.damaged());
    }
    if (findings.damages().stream()
        .anyMatch(damage -> damage.problem() == ObjectIntegrityCheck.DamageKind.ARCHIVED)) {
      System.out.println(
          "archived objects are not lost: restore them in the object store, copy them to a"
              + " readable storage class, and remove the lifecycle rule that archived them");
    }
    imports.printFixes();
    pending.printFix(fileSystem);
  }

  private String verified() {
    if (!wereRead) {
      return "with the right length; --read verifies the data";
    }
    if (findings.unverified() > 0) {
      return "with the right length";
    }
    return "and matches its checksum" + (findings.hasImports() ? " unless it is imported" : "");
  }

  private static String problem(ObjectIntegrityCheck.DamagedObject damage) {
    return switch (damage.problem()) {
      case MISSING -> "is missing";
      case WRONG_LENGTH ->
          "has %d bytes instead of %d"
              .formatted(damage.foundBytes(), damage.object().blockLength());
      case CORRUPT -> "does not match its checksum";
      case ARCHIVED -> "is archived";
    };
  }
}
