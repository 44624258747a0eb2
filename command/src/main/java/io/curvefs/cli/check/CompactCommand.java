package io.curvefs.cli.check;

import io.curvefs.admin.inspect.InodeWithPaths;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.inspect.PathArgumentCommand;
import io.curvefs.cli.quota.AbstractQuotaCommand;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.compact.CompactionStorage;
import io.curvefs.client.tree.compact.TreeChunkCompactor;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.ChunkFailure;
import io.curvefs.proto.CompactionReport;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MaterializeTree;
import io.curvefs.proto.TreeRequest;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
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
      "With --materialize, also copy imported files into the file system's own bucket."
          + " Without a token, give a path in a mount: the mount then materializes the files that"
          + " you own, and rewrites no others.",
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

  private CompactionReport report = CompactionReport.getDefaultInstance();
  private final List<String> failureLines = new ArrayList<>();
  private final List<JsonObject> failures = new ArrayList<>();
  private boolean isInMount;

  @Override
  public Integer call() throws IOException {
    MountedPath mounted = path == null ? detectMount(true) : null;
    if (mounted != null && materialize && !clones && lacksToken(mounted.mount())) {
      materializeInMount(mounted.path());
    } else {
      try {
        compactWithToken();
      } catch (ErrorCodeException e) {
        throw materialize ? suggestPathForm(e, "compact --materialize PATH") : e;
      }
    }
    if (json) {
      JsonOutput.print(toJson());
    } else {
      print();
    }
    return report.getFailedChunks() + report.getUnreadableDirectories() == 0 ? 0 : 1;
  }

  private void materializeInMount(Path tree) throws IOException {
    isInMount = true;
    try (ProgressLine line = new ProgressLine()) {
      new JobResults<>(
              CompactionReport.parser(),
              result -> report = result,
              counts ->
                  line.show(
                      "copied "
                          + ByteSize.text(
                              counts.getOrDefault(TreeChunkCompactor.MATERIALIZED_BYTES, 0L))))
          .query(
              tree,
              TreeRequest.newBuilder()
                  .setMaterialize(MaterializeTree.newBuilder().setDryRun(dryRun)),
              TreeChunkCompactor.THREADS);
    }
    for (ChunkFailure failure : report.getFailuresList()) {
      String below = FileNameCodec.of(failure.getPath());
      String file = FileNameCodec.of(tree) + (below.isEmpty() ? "" : "/" + below);
      addFailure(
          failure,
          TerminalEscaper.escape(file),
          new JsonObject().with("inode", failure.getInode()).with("paths", List.of(file)));
    }
  }

  private void compactWithToken() throws IOException {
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
        Inode top = find(reads, path);
        TreeJobContext job =
            new TreeJobContext(
                JobCaller.ROOT, new InodeId(top.getId()), TreeChunkCompactor.THREADS);
        TreeChunkCompactor work =
            new TreeChunkCompactor(
                job,
                reads,
                CompactionStorage.ofCommand(store, sources, WallClock.SYSTEM),
                meta == null ? null : AbstractQuotaCommand.namespace(meta),
                meta,
                new TreeChunkCompactor.CompactionOptions(true, clones, materialize),
                bars::showTask);
        job.run(running -> report = work.run(top));
      }
      List<Long> ids =
          report.getFailuresList().stream().map(ChunkFailure::getInode).distinct().toList();
      Map<Long, InodeWithPaths> failed = new HashMap<>();
      InodeWithPaths.all(reads, ids, bars::showTask).forEach(file -> failed.put(file.id(), file));
      for (ChunkFailure failure : report.getFailuresList()) {
        InodeWithPaths file = failed.get(failure.getInode());
        if (file != null) {
          addFailure(failure, file.toString(), file.toJson());
        }
      }
    }
  }

  private void addFailure(ChunkFailure failure, String file, JsonObject described) {
    failureLines.add(
        "%s, at offset %d: %s"
            .formatted(file, failure.getOffset(), TerminalEscaper.escape(failure.getReason())));
    failures.add(
        described.with("offset_bytes", failure.getOffset()).with("reason", failure.getReason()));
  }

  private JsonObject toJson() {
    return new JsonObject()
        .with("file_system", fileSystem())
        .with("path", displayPath(path))
        .with("dry_run", dryRun)
        .with("files", report.getFiles())
        .with("compact_chunks", report.getCompactChunks())
        .with("rewritten_chunks", report.getRewrittenChunks())
        .with("shared_chunks", report.getSharedChunks())
        .with("changed_chunks", report.getChangedChunks())
        .with("failed_chunks", report.getFailedChunks())
        .with("copied_bytes", report.getCopiedBytes())
        .with("materialized_bytes", report.getMaterializedBytes())
        .with("before_objects", report.getBeforeObjects())
        .with("before_bytes", report.getBeforeBytes())
        .with("after_objects", report.getAfterObjects())
        .with("after_bytes", report.getAfterBytes())
        .with("files_of_others", report.getFilesOfOthers())
        .with("unreadable_directories", report.getUnreadableDirectories())
        .with("failures", failures);
  }

  private void print() {
    failureLines.forEach(System.out::println);
    if (report.getRewrittenChunks() == 0) {
      System.out.printf(
          "scanned %d files: nothing %s rewritten%n",
          report.getFiles(), dryRun ? "would be" : "was");
    } else {
      System.out.printf(
          "scanned %d files: %d chunks %s rewritten by copying %s; %d objects of %s %s %d"
              + " of %s%n",
          report.getFiles(),
          report.getRewrittenChunks(),
          dryRun ? "would be" : "were",
          ByteSize.text(report.getCopiedBytes()),
          report.getBeforeObjects(),
          ByteSize.text(report.getBeforeBytes()),
          dryRun ? "would become" : "became",
          report.getAfterObjects(),
          ByteSize.text(report.getAfterBytes()));
    }
    if (report.getMaterializedBytes() > 0) {
      System.out.printf(
          "%s of imported data %s copied into the file system's bucket%n",
          ByteSize.text(report.getMaterializedBytes()), dryRun ? "would be" : "was");
    }
    printCount(
        report.getSharedChunks(),
        "chunks may share objects with clones, snapshots or files in the trash: --clones rewrites them too");
    printCount(
        report.getChangedChunks(),
        "chunks changed during compaction: run the command again for those");
    printCount(
        report.getFailedChunks(),
        "chunks cannot be read: "
            + (isInMount
                ? "import those files again, or ask your administrator"
                : "'curvefs fsck " + fileSystem() + " --read' lists all damaged objects"));
    printCount(
        report.getFilesOfOthers(),
        "files belong to other users and were skipped: ask their owners or your administrator");
    printCount(report.getUnreadableDirectories(), "directories were skipped: permission denied");
  }

  private static void printCount(long count, String what) {
    if (count > 0) {
      System.out.println(count + " " + what);
    }
  }
}
