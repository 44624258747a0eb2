package io.curvefs.admin.dump;

import com.google.protobuf.ByteString;
import io.curvefs.admin.check.ImportedObjectVerifier.SourceFindings;
import io.curvefs.admin.check.ImportedObjectVerifier.StaleObject;
import io.curvefs.admin.inspect.SourceObjectDescription;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.FileSystem;
import io.curvefs.slice.ImportSources;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/**
 * What a dry run reports about imported files.
 *
 * @param objects those of the checked sources, counted once per file that references them
 * @param uncheckedSources the reason by source id
 */
public record ImportedFileReport(
    FileSystem fileSystem,
    long objects,
    SourceFindings<ByteString> findings,
    Map<Integer, String> uncheckedSources) {
  boolean hasProblems() {
    return findings.stale() > 0 || !findings.unreadableSources().isEmpty();
  }

  JsonObject addTo(JsonObject report) {
    return report
        .with("imported_objects", objects)
        .with("stale_objects", findings.stale())
        .with("stale_files", findings.staleObjects().stream().map(this::toJson).toList())
        .with("unreadable_sources", toJson(findings.unreadableSources()))
        .with("unchecked_sources", toJson(uncheckedSources));
  }

  private JsonObject toJson(StaleObject<ByteString> stale) {
    return new JsonObject()
        .with("paths", List.of(FileNameCodec.of(stale.file())))
        .with("problem", stale.problem().name().toLowerCase(Locale.ROOT))
        .with("source_object", SourceObjectDescription.of(fileSystem, stale.object()).toJson());
  }

  private List<JsonObject> toJson(Map<Integer, String> reasons) {
    return reasons.entrySet().stream()
        .map(
            each ->
                new JsonObject().with("url", url(each.getKey())).with("reason", each.getValue()))
        .toList();
  }

  private String url(int source) {
    return ImportSources.find(fileSystem, source)
        .map(ImportSources::url)
        .orElse("(removed source)");
  }

  void print() {
    if (findings.stale() > 0) {
      System.out.printf("%d of %d imported objects cannot be read:%n", findings.stale(), objects);
    } else if (objects > 0 && !hasProblems()) {
      System.out.printf("%d imported objects can be read%n", objects);
    }
    for (StaleObject<ByteString> stale : findings.staleObjects()) {
      String problem =
          switch (stale.problem()) {
            case CHANGED -> "has changed since the import";
            case MISSING -> "was deleted after the import";
            case ARCHIVED -> "is archived: restore it in the object store";
          };
      printEscaped(
          "  %s: %s %s"
              .formatted(
                  FileNameCodec.of(stale.file()),
                  SourceObjectDescription.of(fileSystem, stale.object()).url(),
                  problem));
    }
    if (findings.stale() > findings.staleObjects().size()) {
      System.out.printf("  and %d more%n", findings.stale() - findings.staleObjects().size());
    }
    findings
        .unreadableSources()
        .forEach(
            (id, why) ->
                printEscaped("files imported from " + url(id) + " cannot be read: " + why));
    uncheckedSources.forEach(
        (id, why) -> printEscaped("files imported from " + url(id) + " were not checked: " + why));
  }

  private static void printEscaped(String line) {
    System.out.println(TerminalEscaper.escape(line));
  }
}
