package io.curvefs.cli.check;

import io.curvefs.admin.check.TreeChunkCompactor;
import io.curvefs.admin.inspect.InodeWithPaths;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.inspect.PathArgumentCommand;
import io.curvefs.cli.quota.AbstractQuotaCommand;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.SourceBuckets;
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
      "With --materialize, also copy imported files into the file system's own bucket.",
      "The files may be in use; their data passes through this host. Exits with 1 if a"
          + " required object is missing or corrupt."
    })
public final class CompactCommand extends PathArgumentCommand {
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
          "Also rewrite data that may be shared with clones or snapshots; each file then uses its own space.")
  private boolean clones;

  @Option(
      names = "--materialize",
      description =
          "Also copy imported data into the file system's bucket, so that the files no longer"
              + " need their source. Each clone gets its own copy.")
  private boolean materialize;

  @Override
  public Integer call() throws IOException {
    if (path == null) {
      detectMount(true);
    }
    TreeChunkCompactor work;
    Map<Long, InodeWithPaths> failed = new HashMap<>();
    try (AdminClient client = connect();
        ProgressLine bars = new ProgressLine()) {
      SessionlessFileSystemReader reader = new SessionlessFileSystemReader(client, fileSystem());
      UncachedMetadataReader reads = new UncachedMetadataReader(reader);
      try (ObjectStore store =
              reader.openBucket(
                  "use 'curvefs volume defrag " + fileSystem() + "' to defragment its files");
          SourceBuckets sources = reads.openSources();
          MetaClient meta = dryRun ? null : connect(fileSystem(), "curvefs compact")) {
        reader.requireWriteAccess(meta);
        work =
            new TreeChunkCompactor(
                reads,
                store,
                sources,
                meta == null ? null : AbstractQuotaCommand.namespace(meta),
                meta,
                new TreeChunkCompactor.CompactionOptions(clones, materialize),
                bars::showTask);
        work.run(find(reads, path));
      }
      List<Long> ids =
          work.failures().stream().map(each -> each.file().value()).distinct().toList();
      InodeWithPaths.all(reads, ids, bars::showTask).forEach(file -> failed.put(file.id(), file));
    }
    if (json) {
      JsonOutput.print(toJson(work, failed));
    } else {
      print(work, failed);
    }
    return work.chunks(TreeChunkCompactor.ChunkOutcome.FAILED) == 0 ? 0 : 1;
  }

  private JsonObject toJson(TreeChunkCompactor work, Map<Long, InodeWithPaths> failed) {
    JsonObject described =
        new JsonObject()
            .with("file_system", fileSystem())
            .with("path", displayPath(path))
            .with("dry_run", dryRun)
            .with("files", work.files());
    for (TreeChunkCompactor.ChunkOutcome result : TreeChunkCompactor.ChunkOutcome.values()) {
      described.put(result.name().toLowerCase(Locale.ROOT) + "_chunks", work.chunks(result));
    }
    List<JsonObject> failures = new ArrayList<>();
    for (TreeChunkCompactor.ChunkFailure failure : work.failures()) {
      InodeWithPaths file = failed.get(failure.file().value());
      if (file != null) {
        failures.add(
            file.toJson().with("offset_bytes", failure.offset()).with("reason", failure.reason()));
      }
    }
    return described
        .with("copied_bytes", work.copiedBytes())
        .with("materialized_bytes", work.materializedBytes())
        .with("before_objects", work.before().objects())
        .with("before_bytes", work.before().bytes())
        .with("after_objects", work.after().objects())
        .with("after_bytes", work.after().bytes())
        .with("failures", failures);
  }

  private void print(TreeChunkCompactor work, Map<Long, InodeWithPaths> failed) {
    for (TreeChunkCompactor.ChunkFailure failure : work.failures()) {
      InodeWithPaths file = failed.get(failure.file().value());
      if (file != null) {
        System.out.printf(
            "%s, at offset %d: %s%n",
            file, failure.offset(), TerminalEscaper.escape(failure.reason()));
      }
    }
    long rewritten = work.chunks(TreeChunkCompactor.ChunkOutcome.REWRITTEN);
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
          ByteSize.text(work.copiedBytes()),
          work.before().objects(),
          ByteSize.text(work.before().bytes()),
          dryRun ? "would become" : "became",
          work.after().objects(),
          ByteSize.text(work.after().bytes()));
    }
    if (work.materializedBytes() > 0) {
      System.out.printf(
          "%s of imported data %s copied into the file system's bucket%n",
          ByteSize.text(work.materializedBytes()), dryRun ? "would be" : "was");
    }
    printChunkCount(
        work.chunks(TreeChunkCompactor.ChunkOutcome.SHARED),
        "may share objects with clones, snapshots or files in the trash: --clones rewrites them too");
    printChunkCount(
        work.chunks(TreeChunkCompactor.ChunkOutcome.CHANGED),
        "changed during compaction: run the command again for those");
    printChunkCount(
        work.chunks(TreeChunkCompactor.ChunkOutcome.FAILED),
        "cannot be read: 'curvefs fsck " + fileSystem() + " --read' lists all damaged objects");
  }

  private static void printChunkCount(long chunks, String why) {
    if (chunks > 0) {
      System.out.println(chunks + " chunks " + why);
    }
  }
}
