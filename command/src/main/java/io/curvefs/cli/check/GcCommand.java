package io.curvefs.cli.check;

import io.curvefs.admin.check.LeakedObjectSweep;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.TempDirOption;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.objectstore.JournalClaimMarker;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.slice.ObjectCount;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** Finds and deletes leaked objects, which were uploaded but never committed to a file. */
@Command(
    name = "gc",
    description = {
      "Find and delete leaked objects in a bucket. These are objects that no file"
          + " references, for example after a mount was killed.",
      "Changes nothing without --delete, and can run while the file system is in use."
          + " The metaservers decide each deletion, and keep what a file, a snapshot or a"
          + " backup needs. See docs/operating/maintenance.md."
    })
public final class GcCommand extends FileSystemArgumentCommand {
  /** It is common for a mount to lose its session for less than this. */
  private static final Duration AGE_MIN = Duration.ofHours(1);

  private static final int KEYS_IN_JSON_MAX = 10_000;

  @Option(names = "--delete", description = "Have the metaservers delete the leaked objects.")
  private boolean delete;

  @Option(
      names = "--age",
      paramLabel = "TIME",
      defaultValue = "7d",
      description =
          "Keep objects younger than this. A host that is suspended or disconnected for longer"
              + " may get an error for writes that it has not synced. Default: ${DEFAULT-VALUE}")
  private String age;

  @Option(names = "--force", description = "Allow --delete with an --age of less than 1h.")
  private boolean force;

  @Option(
      names = "--lost-journal",
      paramLabel = "ID",
      description =
          "Declare this write-back journal permanently lost; objects uploaded from it"
              + " count as leaked.")
  private List<String> lostJournals = new ArrayList<>();

  @Option(names = "--list", description = "List each leaked object.")
  private boolean list;

  @Option(names = "--json", description = "Print JSON.")
  private boolean json;

  @Mixin private TempDirOption temporary;

  private final List<String> keys = new ArrayList<>();

  /** The objects retained for one write-back journal. */
  private record JournalRetention(String journal, String place, ObjectCount count) {
    JournalRetention plus(JournalRetention more) {
      return new JournalRetention(journal, place, count.plus(more.count));
    }
  }

  @Override
  public Integer call() throws IOException {
    LeakedObjectSweep.SweepOptions options =
        new LeakedObjectSweep.SweepOptions(
            Duration.ofSeconds(DurationFormat.seconds("--age", age)),
            delete,
            Set.copyOf(lostJournals));
    if (delete && !force && options.age().compareTo(AGE_MIN) < 0) {
      throw new IllegalArgumentException(
          ("with --age=%s, a mount that is briefly disconnected from the metaservers could"
                  + " fail the writes that it has not synced: use 1h or more, or --force if no such mount can exist")
              .formatted(age));
    }
    SortSpace space = temporary.sortSpace();
    LeakedObjectSweep sweep;
    Collection<JournalRetention> journals;
    try (AdminClient client = connect();
        ProgressLine bars = new ProgressLine()) {
      SessionlessFileSystemReader asked = new SessionlessFileSystemReader(client, name);
      try (ObjectStore store = asked.openBucket("'curvefs fsck " + name + "' checks its space");
          MetaClient session = delete ? connect(name, "curvefs gc") : null) {
        asked.requireWriteAccess(session);
        sweep =
            new LeakedObjectSweep(
                new UncachedMetadataReader(asked),
                store,
                options,
                key -> leaked(key, bars),
                bars::showTask);
        run(sweep, space);
        journals = journals(sweep, store);
      }
    }
    if (json) {
      JsonOutput.print(toJson(sweep, options, journals));
    } else {
      print(sweep, journals);
    }
    return 0;
  }

  private void run(LeakedObjectSweep sweep, SortSpace space) throws IOException {
    try {
      sweep.run(Instant.now(), space);
    } catch (IOException e) {
      if (!delete) {
        throw e;
      }
      throw new IOException(
          "%s (gc stopped after giving up %d objects)".formatted(e.getMessage(), sweep.deleted()),
          e);
    }
  }

  private void leaked(String key, ProgressLine bars) {
    if (list && !json) {
      bars.clear();
      System.out.println(key);
    } else if (list && keys.size() < KEYS_IN_JSON_MAX) {
      keys.add(key);
    }
  }

  private static Collection<JournalRetention> journals(LeakedObjectSweep sweep, ObjectStore store)
      throws IOException {
    Map<String, JournalRetention> journals = new TreeMap<>();
    for (Map.Entry<JournalClaimMarker, ObjectCount> each : sweep.claimed().entrySet()) {
      JournalClaimMarker claim = each.getKey();
      journals.merge(
          claim.journal(),
          new JournalRetention(claim.journal(), claim.readLocation(store), each.getValue()),
          JournalRetention::plus);
    }
    return journals.values();
  }

  private JsonObject toJson(
      LeakedObjectSweep sweep,
      LeakedObjectSweep.SweepOptions options,
      Collection<JournalRetention> journals) {
    JsonObject described =
        new JsonObject()
            .with("file_system", name)
            .with("dry_run", !delete)
            .with("age_seconds", options.age().toSeconds());
    for (LeakedObjectSweep.ObjectDisposition fate : LeakedObjectSweep.ObjectDisposition.values()) {
      String key = fate.name().toLowerCase(Locale.ROOT);
      described.put(key + "_objects", sweep.count(fate).objects());
      described.put(key + "_bytes", sweep.count(fate).bytes());
    }
    return described
        .with("foreign_objects", sweep.foreign())
        .with("deleted_objects", sweep.deleted())
        .with(
            "journals",
            journals.stream()
                .map(
                    kept ->
                        new JsonObject()
                            .with("id", kept.journal)
                            .with("place", kept.place)
                            .with("objects", kept.count.objects())
                            .with("size_bytes", kept.count.bytes()))
                .toList())
        .withIf(list, "leaked", keys);
  }

  private void print(LeakedObjectSweep sweep, Collection<JournalRetention> journals) {
    TextTable table = new TextTable("OBJECTS", "SIZE", "");
    for (LeakedObjectSweep.ObjectDisposition fate : LeakedObjectSweep.ObjectDisposition.values()) {
      ObjectCount count = sweep.count(fate);
      if (count.objects() > 0
          || fate == LeakedObjectSweep.ObjectDisposition.USED
          || fate == LeakedObjectSweep.ObjectDisposition.LEAKED) {
        table.row(count.objects(), ByteSize.text(count.bytes()), meaning(fate));
      }
    }
    if (sweep.foreign() > 0) {
      table.row(sweep.foreign(), "-", "not named like CurveFS objects, so they are kept");
    }
    System.out.print(table);
    for (JournalRetention kept : journals) {
      System.out.printf(
          "%d objects are kept for the write-back journal at %s: mount there again; if the"
              + " journal is permanently lost, add --lost-journal %s%n",
          kept.count.objects(), TerminalEscaper.escape(kept.place), kept.journal);
    }
    if (!delete && sweep.count(LeakedObjectSweep.ObjectDisposition.LEAKED).objects() > 0) {
      System.out.println(
          "this was a dry run: --list shows the leaked objects, --delete deletes them");
    }
  }

  private String meaning(LeakedObjectSweep.ObjectDisposition fate) {
    return switch (fate) {
      case USED -> "used by files, including open files and those in the trash";
      case QUEUED -> "held for a backup, or being deleted or compacted";
      case SESSION -> "unreferenced, but written by an active mount";
      case JOURNAL -> "unreferenced, but kept for a write-back journal";
      case YOUNG -> "unreferenced, but younger than " + age;
      case LEAKED ->
          delete ? "leaked; the metaservers delete them unless a backup holds them" : "leaked";
    };
  }
}
