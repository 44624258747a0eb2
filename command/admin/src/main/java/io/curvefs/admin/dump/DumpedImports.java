package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.admin.check.ImportedObjectVerifier;
import io.curvefs.admin.check.ImportedObjectVerifier.Reference;
import io.curvefs.admin.fs.SourceMovePlan;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.ObjectStoreConfig;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;

/** Checks the imported files of a dump or backup, which it identifies by path. Single use. */
public final class DumpedImports implements ImportedObjectVerifier.ImportedFileSet<ByteString> {
  private final CheckedDump dump;
  private final FileSystem fileSystem;

  /** The reason by source id. */
  private final Map<Integer, String> uncheckedSources;

  private final ProgressLine progress = new ProgressLine();

  private DumpedImports(
      CheckedDump dump, FileSystem fileSystem, Map<Integer, String> uncheckedSources) {
    this.dump = dump;
    this.fileSystem = fileSystem;
    this.uncheckedSources = uncheckedSources;
  }

  /** Checks with the sources of a file system, which have their keys. */
  public static ImportedFileReport check(CheckedDump dump, FileSystem withKeys) throws IOException {
    return new DumpedImports(dump, withKeys, Map.of()).run();
  }

  /** Checks the sources that need no keys, or those of the bucket that the dump is loaded into. */
  public static ImportedFileReport check(CheckedDump dump, String name, ObjectStoreConfig own)
      throws IOException {
    ObjectStoreConfig dumped =
        ObjectStoreConfig.newBuilder()
            .setEndpoint(Objects.requireNonNull(dump.header().bucket()).endpoint())
            .build();
    FileSystem.Builder loaded = FileSystem.newBuilder().setName(name).setObjectStore(own);
    Map<Integer, String> unchecked = new TreeMap<>();
    for (DumpedSource source : dump.header().sources()) {
      ImportSource.Builder added = loaded.addSourcesBuilder().mergeFrom(source.toSource());
      if (source.needsKeys(own)) {
        unchecked.put(source.id(), "its keys were not saved");
      } else if (SourceMovePlan.isAffected(source.toSource(), dumped, own)) {
        unchecked.put(source.id(), "it may move to the new endpoint");
      } else if (added.getInheritsKeys()) {
        added.getStoreBuilder().setAccessKey(own.getAccessKey()).setSecretKey(own.getSecretKey());
      }
    }
    return new DumpedImports(dump, loaded.build(), unchecked).run();
  }

  private ImportedFileReport run() throws IOException {
    try (progress;
        SourceBuckets sources =
            new SourceBuckets(
                this::fileSystem, S3ConnectionLimits.DEFAULTS, new ObjectStoreMetrics());
        ImportedObjectVerifier<ByteString> verifier =
            new ImportedObjectVerifier<>(
                this, sources, false, SortSpace.ofHost(), progress::showTask)) {
      if (dump.hasImports()) {
        addReferences(verifier);
      }
      return new ImportedFileReport(
          fileSystem, verifier.references(), verifier.finish(), uncheckedSources);
    }
  }

  @Override
  public FileSystem fileSystem() {
    return fileSystem;
  }

  @Override
  public ByteString encode(ByteString path) {
    return path;
  }

  @Override
  public ByteString decode(ByteString path) {
    return path;
  }

  private void addReferences(ImportedObjectVerifier<ByteString> verifier) throws IOException {
    Set<ImportedObject> ofFile = new HashSet<>();
    dump.read(
        entry -> {
          if (entry instanceof DumpEntry.InodeEntry) {
            ofFile.clear();
          } else if (entry instanceof DumpEntry.ExtentsEntry extents) {
            for (ImportedObject object : checkedObjects(extents)) {
              if (ofFile.add(object)) {
                verifier.add(entry.path(), object);
              }
            }
          }
        },
        inodes -> progress.showTask("reading metadata", inodes, dump.totals().inodes()));
  }

  private List<ImportedObject> checkedObjects(DumpEntry.ExtentsEntry extents) {
    return extents.pieces().stream()
        .filter(piece -> piece.extent().hasImported())
        .map(piece -> piece.extent().getImported().toBuilder().clearOffset().build())
        .filter(object -> !uncheckedSources.containsKey(object.getSource()))
        .toList();
  }

  @Override
  public boolean isStillNeeded(Reference<ByteString> reference) {
    return true; // a dump does not change
  }
}
