package io.curvefs.admin.dump;

import io.curvefs.admin.inspect.SourceCommandLines;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.text.TerminalEscaper;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What {@code load}, {@code recover} and a dry run of {@code restore} report about a file system.
 *
 * @param imports null unless it is a dry run
 */
public record LoadReport(
    String name,
    CheckedDump dump,
    List<String> incompleteFiles,
    List<DumpedSource> withoutKeys,
    @Nullable ImportedFileReport imports) {
  public JsonObject addTo(JsonObject report) {
    return dump.unuploaded()
        .addTo(imports == null ? report : imports.addTo(report))
        .with("objects", dump.objects().count())
        .with("missing_objects", dump.objects().missing())
        .with("archived_objects", dump.objects().archived())
        .with("incomplete_files", incompleteFiles)
        .with(
            "sources_without_keys",
            withoutKeys.stream()
                .map(
                    source ->
                        new JsonObject()
                            .with("url", source.url())
                            .with("endpoint", source.bucket().endpoint()))
                .toList());
  }

  public void print(String verb) {
    DumpObjectReferences objects = dump.objects();
    System.out.printf(
        "%s '%s': %s, in %d objects%n",
        verb, name, DumpTotals.text(dump.totals()), objects.count());
    if (!incompleteFiles.isEmpty()) {
      System.out.printf(
          "%d objects are missing%s; these files cannot be read completely%s:%n",
          objects.missing(),
          objects.archivedRemark(),
          incompleteFiles.size() < DumpLoader.INCOMPLETE_FILES_LISTED_MAX
              ? ""
              : ", and perhaps more");
      incompleteFiles.forEach(path -> System.out.println("  " + TerminalEscaper.escape(path)));
    }
    dump.unuploaded().print(System.out);
    if (imports != null) {
      imports.print();
    }
    if (!withoutKeys.isEmpty()) {
      System.out.println(
          "the keys of import sources were not saved; before reading imported files, set"
              + " CURVEFS_SECRET_KEY and run:");
      withoutKeys.forEach(
          source -> System.out.println("  " + SourceCommandLines.setKeys(name, source.toSource())));
    }
  }
}
