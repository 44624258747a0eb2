package io.curvefs.client.cli;

import io.curvefs.client.inspect.InodeReads;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.objects.TreeCompaction;
import io.curvefs.client.terminal.LiveProgress;
import io.curvefs.client.text.ByteSize;
import io.curvefs.objectstore.ObjectStore;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Rewrites fragmented files as fewer objects. */
@Command(
    name = "compact",
    description = {
      "Rewrite fragmented files in a bucket as fewer objects. Files become fragmented"
          + " by small writes and partial overwrites.",
      "The files may be in use; their data passes through this host. Exits with 1 if a"
          + " required object is missing or corrupt."
    })
final class CompactCommand extends PathCommand {
  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH",
      description = "A file or directory within the file system. Default: /")
  private @Nullable String path;

  @Option(names = "--dry-run", description = "Show what would be rewritten; change nothing.")
  private boolean dryRun;

  @Option(
      names = "--clones",
      description =
          "Also rewrite data that may be shared with clones; each file then uses its own space.")
  private boolean clones;

  @Override
  public Integer call() throws IOException {
    if (path == null) {
      lookForMount(true);
    }
    TreeCompaction work;
    Map<Long, NamedInode> failed = new HashMap<>();
    try (AdminClient client = connect();
        LiveProgress bars = new LiveProgress()) {
      AskedFileSystem asked = new AskedFileSystem(client, fileSystem());
      InodeReads reads = new InodeReads(asked);
      try (ObjectStore store =
              asked.bucket(
                  "use 'curvefs volume defrag " + fileSystem() + "' to defragment its files");
          MetaClient meta = dryRun ? null : connect(fileSystem(), "curvefs compact")) {
        asked.requireWriting(meta);
        work =
            new TreeCompaction(
                reads,
                store,
                meta == null ? null : QuotaAdminCommand.namespace(meta),
                clones,
                bars::showTask);
        work.run(find(reads, path));
      }
      List<Long> ids =
          work.failures().stream().map(each -> each.file().value()).distinct().toList();
      NamedInode.all(reads, ids, bars::showTask).forEach(file -> failed.put(file.id(), file));
    }
    if (json) {
      Json.print(described(work, failed));
    } else {
      print(work, failed);
    }
    return work.chunks(TreeCompaction.Result.FAILED) == 0 ? 0 : 1;
  }

  private JsonObject described(TreeCompaction work, Map<Long, NamedInode> failed) {
    JsonObject described =
        new JsonObject()
            .with("file_system", fileSystem())
            .with("path", shown(path))
            .with("dry_run", dryRun)
            .with("files", work.files());
    for (TreeCompaction.Result result : TreeCompaction.Result.values()) {
      described.put(result.name().toLowerCase(Locale.ROOT) + "_chunks", work.chunks(result));
    }
    List<JsonObject> failures = new ArrayList<>();
    for (TreeCompaction.Failure failure : work.failures()) {
      NamedInode file = failed.get(failure.file().value());
      if (file != null) {
        failures.add(
            file.described()
                .with("offset_bytes", failure.offset())
                .with("reason", failure.reason()));
      }
    }
    return described
        .with("copied_bytes", work.copiedBytes())
        .with("before_objects", work.before().objects())
        .with("before_bytes", work.before().bytes())
        .with("after_objects", work.after().objects())
        .with("after_bytes", work.after().bytes())
        .with("failures", failures);
  }

  private void print(TreeCompaction work, Map<Long, NamedInode> failed) {
    for (TreeCompaction.Failure failure : work.failures()) {
      NamedInode file = failed.get(failure.file().value());
      if (file != null) {
        System.out.printf("%s, at offset %d: %s%n", file, failure.offset(), failure.reason());
      }
    }
    long rewritten = work.chunks(TreeCompaction.Result.REWRITTEN);
    if (rewritten == 0) {
      System.out.printf(
          "scanned %d files: nothing %s rewritten%n", work.files(), dryRun ? "would be" : "was");
    } else {
      System.out.printf(
          "scanned %d files: %d chunks %s rewritten by copying %s; %d objects of %s %s %d"
              + " of %s%n",
          work.files(),
          rewritten,
          dryRun ? "would be" : "were",
          ByteSize.text((double) work.copiedBytes()),
          work.before().objects(),
          ByteSize.text((double) work.before().bytes()),
          dryRun ? "would become" : "became",
          work.after().objects(),
          ByteSize.text((double) work.after().bytes()));
    }
    tell(
        work.chunks(TreeCompaction.Result.SHARED),
        "may share objects with clones: --clones rewrites them too");
    tell(
        work.chunks(TreeCompaction.Result.CHANGED),
        "changed during compaction: run the command again for those");
    tell(
        work.chunks(TreeCompaction.Result.FAILED),
        "cannot be read: 'curvefs fsck " + fileSystem() + " --read' lists all damaged objects");
  }

  private static void tell(long chunks, String why) {
    if (chunks > 0) {
      System.out.println(chunks + " chunks " + why);
    }
  }
}
