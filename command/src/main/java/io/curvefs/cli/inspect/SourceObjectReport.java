package io.curvefs.cli.inspect;

import io.curvefs.admin.inspect.InodeWithPaths;
import io.curvefs.admin.inspect.SourceObjectDescription;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.inspect.SourceObjectRange;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The output of {@code info} for an object of an import source: the files that read from it. */
record SourceObjectReport(String fileSystem, String url, List<ReferencingFile> files) {
  /** A file, and how many of its bytes are in one version of the object. */
  record ReferencingFile(InodeWithPaths file, SourceObjectDescription version, long bytes) {}

  /**
   * Scans all chunks of the file system.
   *
   * @param url {@code s3://bucket/key}
   */
  static SourceObjectReport of(
      UncachedMetadataReader reads, String url, TaskProgressListener progress) throws IOException {
    String name = reads.fileSystem().getName();
    List<ImportSource> sources =
        reads.fileSystem().getSourcesList().stream()
            .filter(source -> url.startsWith(ImportSources.url(source)))
            .toList();
    if (sources.isEmpty()) {
      throw new IOException(
          ("%s is neither a data object of '%s' nor in one of its import sources: 'curvefs source"
                  + " list %s' shows the sources")
              .formatted(url, name, name));
    }
    Map<Long, Map<ImportedObject, Long>> bytesByFile = new HashMap<>();
    for (ImportSource source : sources) {
      String key = url.substring(ImportSources.url(source).length());
      reads.scan(
          ScanChunks.newBuilder().setSource(source.getId()),
          progress,
          page -> page.getScannedList().forEach(chunk -> count(chunk, source, key, bytesByFile)));
    }
    List<ReferencingFile> files = new ArrayList<>();
    for (InodeWithPaths file : InodeWithPaths.all(reads, bytesByFile.keySet(), progress)) {
      bytesByFile
          .getOrDefault(file.id(), Map.of())
          .forEach(
              (object, bytes) ->
                  files.add(
                      new ReferencingFile(
                          file, SourceObjectDescription.of(reads.fileSystem(), object), bytes)));
    }
    return new SourceObjectReport(name, url, files);
  }

  private static void count(
      ScannedChunk chunk,
      ImportSource source,
      String key,
      Map<Long, Map<ImportedObject, Long>> bytesByFile) {
    for (SourceObjectRange range : SourceObjectRange.of(chunk.getIndex(), chunk.getChunk())) {
      if (chunk.getHolder() != ScannedChunk.Holder.DELETED
          && range.object().getSource() == source.getId()
          && range.object().getKey().equals(key)) {
        bytesByFile
            .computeIfAbsent(chunk.getInode(), file -> new LinkedHashMap<>())
            .merge(range.object(), (long) range.length(), Long::sum);
      }
    }
  }

  JsonObject toJson() {
    return new JsonObject()
        .with("file_system", fileSystem)
        .with("object", url)
        .with(
            "files",
            files.stream()
                .map(
                    each ->
                        each.file
                            .toJson()
                            .with("imported_bytes", each.bytes)
                            .with("source_object", each.version.toJson()))
                .toList());
  }

  void print() {
    InodeReport.printLine("object", TerminalEscaper.escape(url));
    for (ReferencingFile each : files) {
      InodeReport.printLine(
          "file",
          "%s, inode %d: %d bytes of %s"
              .formatted(each.file, each.file.id(), each.bytes, each.version));
    }
    if (files.isEmpty()) {
      InodeReport.printLine("file", "none");
    }
  }
}
