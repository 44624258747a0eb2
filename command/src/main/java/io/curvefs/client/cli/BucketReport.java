package io.curvefs.client.cli;

import io.curvefs.client.inspect.InodeReads;
import io.curvefs.client.objects.BucketCheck;
import io.curvefs.client.terminal.LiveProgress;
import io.curvefs.client.text.ByteSize;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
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
record BucketReport(
    String fileSystem, BucketCheck.Findings findings, List<NamedInode> files, boolean wereRead) {
  static BucketReport of(AskedFileSystem asked, boolean read) throws IOException {
    InodeReads reads = new InodeReads(asked);
    try (ObjectStore store = asked.bucket("its space allocation is checked instead");
        LiveProgress bars = new LiveProgress()) {
      BucketCheck.Findings findings = new BucketCheck(reads, store, read, bars::showTask).run();
      List<Long> damaged =
          findings.damages().stream().map(each -> each.file().value()).distinct().toList();
      return new BucketReport(
          reads.fileSystem().getName(),
          findings,
          NamedInode.all(reads, damaged, bars::showTask),
          read);
    }
  }

  boolean isSound() {
    return findings.damaged() == 0;
  }

  private Map<Long, List<BucketCheck.Damage>> byFile() {
    return findings.damages().stream()
        .sorted(Comparator.comparingLong(BucketCheck.Damage::offset))
        .collect(Collectors.groupingBy(damage -> damage.file().value()));
  }

  /** Returns the JSON output. */
  JsonObject described() {
    Map<Long, List<BucketCheck.Damage>> damages = byFile();
    return new JsonObject()
        .with("file_system", fileSystem)
        .with("sound", isSound())
        .with("files", findings.files())
        .with("objects", findings.objects())
        .with("size_bytes", findings.bytes())
        .with("read_bytes", findings.bytesRead())
        .with("damaged_objects", findings.damaged())
        .with(
            "damaged_files",
            files.stream()
                .map(
                    file ->
                        file.described()
                            .with(
                                "objects",
                                damages.getOrDefault(file.id(), List.of()).stream()
                                    .map(BucketReport::described)
                                    .toList()))
                .toList());
  }

  private static JsonObject described(BucketCheck.Damage damage) {
    return new JsonObject()
        .with("object", ObjectKeys.block(damage.object()))
        .with("problem", damage.problem().name().toLowerCase(Locale.ROOT))
        .with("offset_bytes", damage.offset())
        .with("length_bytes", damage.length())
        .with("expected_bytes", damage.object().blockLength())
        .with("found_bytes", damage.foundBytes());
  }

  void print() {
    Map<Long, List<BucketCheck.Damage>> damages = byFile();
    for (NamedInode file : files) {
      for (BucketCheck.Damage damage : damages.getOrDefault(file.id(), List.of())) {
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
    System.out.printf(
        "%d files need %d objects of %s%n",
        findings.files(), findings.objects(), ByteSize.text((double) findings.bytes()));
    if (isSound()) {
      System.out.printf(
          "'%s' is consistent: every object exists, %s%n",
          fileSystem,
          wereRead
              ? "and matches its checksum"
              : "with the right length; --read verifies the data");
    } else {
      System.out.printf(
          "'%s' is NOT consistent: damaged objects: %d. Restore them in the bucket from a"
              + " backup or an older object version, or rewrite those files%n",
          fileSystem, findings.damaged());
    }
  }

  private static String problem(BucketCheck.Damage damage) {
    return switch (damage.problem()) {
      case MISSING -> "is missing";
      case WRONG_LENGTH ->
          "has %d bytes instead of %d"
              .formatted(damage.foundBytes(), damage.object().blockLength());
      case CORRUPT -> "does not match its checksum";
    };
  }
}
