package io.curvefs.cli.importing;

import io.curvefs.admin.fs.SourceRegistryClient;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.source.SourceAccessOptions;
import io.curvefs.cli.support.JobOptions;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.cli.support.ShareKeysOption;
import io.curvefs.cli.tree.JobReport;
import io.curvefs.cli.tree.ProcessStatus;
import io.curvefs.cli.tree.TreeDestination;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.ShellQuoter;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.importing.ImportFilter;
import io.curvefs.client.tree.importing.ImportListing;
import io.curvefs.client.tree.importing.OpenSourceImportJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.SourceObject;
import io.curvefs.objectstore.s3.S3PrefixListing;
import io.curvefs.proto.ImportOpenSource;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportTree;
import io.curvefs.proto.Routing;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** Creates files that refer to the objects under a prefix, or refreshes them. */
@Command(
    name = "import",
    description = {
      "Make the objects in a bucket appear as files, without copying them. The mount first checks"
          + " that it can read them. The bucket is never modified.",
      "Run it again to add new objects and update changed ones, or to resume an interrupted"
          + " import. Files that were changed locally are kept and reported.",
      "The cluster stores the keys given here and passes them to mounts; later imports of the same"
          + " prefix need none. Without a token, the source must have been opened to you with"
          + " 'curvefs source set'. The exit status is 1 if any object was skipped."
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  curvefs import s3://datasets/imagenet/ /mnt/train/imagenet",
      "  curvefs import s3://datasets/imagenet/ /mnt/train/imagenet --delete",
      "  curvefs import s3://public/coco/ /mnt/train/coco --anonymous --exclude test/"
    })
public final class ImportCommand extends MetaServerRequestCommand {
  /** The request that starts the job has at most 64 KiB. */
  private static final int PATTERN_BYTES_MAX = 62 << 10;

  private static final int QUEUED_BYTES_MAX =
      (int) Math.min(1 << 30, Runtime.getRuntime().maxMemory() / 4);

  @Parameters(
      index = "0",
      paramLabel = "s3://BUCKET/PREFIX",
      description = "A bucket, or a directory in it.")
  private String url;

  @Parameters(
      index = "1",
      paramLabel = "DST",
      description = "The directory in a mount that receives the files. It is created if necessary.")
  private Path destination;

  @Mixin private SourceAccessOptions access;

  @Mixin private ShareKeysOption shareKeys;

  @Option(
      names = "--delete",
      description = "Also remove imported files whose objects no longer exist.")
  private boolean delete;

  @Option(names = "--dry-run", description = "Print what would change, and change nothing.")
  private boolean dryRun;

  @Option(
      names = "--include",
      paramLabel = "PATTERN",
      description =
          "Import only paths that match a pattern as in .gitignore, such as '*.{jpg,png}' or"
              + " 'train/'. May be repeated.")
  private List<String> include = new ArrayList<>();

  @Option(
      names = "--exclude",
      paramLabel = "PATTERN",
      description =
          "Leave out paths that match, even if they are included. May be repeated."
              + " After --exclude '*', the patterns select paths as in 'aws s3 sync'.")
  private List<String> exclude = new ArrayList<>();

  @Option(
      names = "--archived",
      description = "Also import archived objects, which can be read only while they are restored.")
  private boolean archived;

  @Option(
      names = "--no-version-ids",
      description =
          "In a versioned bucket, identify objects by ETag only. This is faster if there are many"
              + " old versions.")
  private boolean noVersionIds;

  @Option(
      names = "--no-read-check",
      description = "Import even if this mount cannot read the objects, for other hosts that can.")
  private boolean noReadCheck;

  @Option(
      names = "--threads",
      paramLabel = "N",
      defaultValue = "16",
      description =
          "Number of listing requests, and of batches, in parallel. Default: ${DEFAULT-VALUE}")
  private int threads;

  @Option(names = "--json", description = "Print the result as JSON.")
  private boolean json;

  @Spec private CommandSpec spec;

  private @Nullable MountSourceAddress mounted;

  /** Returns the mount's metaservers, unless {@code --meta} is given. */
  @Override
  public List<HostPort> metaservers() {
    return spec.commandLine().getParseResult().hasMatchedOption("--meta")
        ? super.metaservers()
        : Objects.requireNonNull(mounted).servers();
  }

  @Override
  public String targetFileSystem() {
    return Objects.requireNonNull(mounted).fileSystem();
  }

  @Override
  public Integer call() throws IOException {
    JobOptions.requireThreads(threads);
    S3Prefix from = S3Prefix.parse(url);
    ImportTree patterns = FilterArguments.translate(include, exclude, optionsInOrder());
    ImportFilter filter = new ImportFilter(patterns);
    if (delete && patterns.getSerializedSize() > PATTERN_BYTES_MAX) {
      throw new IllegalArgumentException(
          "with --delete, the expanded patterns may have at most 62 KiB: use wildcards, or several"
              + " imports");
    }
    TreeDestination target = TreeDestination.resolve(destination);
    mounted = MountSourceAddress.parse(target.mount().source());
    // A cluster without authentication needs --no-auth instead, which the direct attempt says.
    if (lacksToken(target.mount()) && MountControlClient.of(target.mount()).isAuthenticated()) {
      return importWithoutToken(from, target, patterns);
    }
    try (AdminClient client = shareKeys.appliedTo(connect())) {
      Routing latest = client.route(targetFileSystem(), AdminClient.DEFAULT_TIMEOUT);
      ImportSource source = access.resolveForImport(latest, from);
      String own = ObjectKeys.prefix(latest.getFileSystem().getUuid());
      ImportListing listing =
          new ImportListing(
              from.prefix(),
              path -> !path.startsWith(own) && filter.accepts(path),
              archived,
              QUEUED_BYTES_MAX);
      try (ImportReport report = new ImportReport(listing::counts, json, dryRun);
          S3PrefixListing bucket =
              S3PrefixListing.open(
                  S3Location.of(source, latest.getFileSystem().getObjectStore()),
                  from.prefix(),
                  !noVersionIds,
                  threads)) {
        if (!(delete && Files.exists(target.path()))) {
          ImportListing.requireObjects(bucket, from);
        }
        listing.start(bucket, threads);
        if (!dryRun && !noReadCheck) {
          List<SourceObject> samples = listing.awaitSamples(report::progressed);
          MountReadCheck.run(client, latest.getFileSystem(), source, target.existing(), samples);
        }
        if (!dryRun) {
          source = SourceRegistryClient.put(client, targetFileSystem(), source);
          SourceRegistryClient.warnIfLimitedToToken(latest.getFileSystem(), source);
          Files.createDirectories(target.path());
        }
        ImportTree.Builder tree =
            request(from, target, delete ? patterns : ImportTree.getDefaultInstance())
                .setSource(source);
        tree.getSourceBuilder().getStoreBuilder().clearAccessKey().clearSecretKey();
        try (TreeJobHandle job =
            TreeJobHandle.start(
                dryRun ? target.existing() : target.path(),
                TreeRequest.newBuilder().setThreads(threads).setImportObjects(tree).build())) {
          ImportSender.start(listing, job);
          TreeStatus last = report.await(job);
          return finish(last, report, listing.exampleIfNoFileIncluded(), listing.failure());
        }
      }
    }
  }

  /** Has the mount list a source that an admin has opened to this user. */
  private int importWithoutToken(S3Prefix from, TreeDestination target, ImportTree patterns)
      throws IOException {
    if (access.changesAccess()) {
      throw new IOException(
          ("options for the credentials, region or addressing of a source need a token: omit them,"
                  + " after an admin has opened the source with 'curvefs source set %s %s --allow-user"
                  + " USER'")
              .formatted(targetFileSystem(), ShellQuoter.quote(from.toString())));
    }
    if (patterns.getSerializedSize() > PATTERN_BYTES_MAX) {
      throw new IllegalArgumentException(
          "without a token, the expanded patterns may have at most 62 KiB: use wildcards, or"
              + " several imports");
    }
    boolean isNew = !dryRun && !Files.exists(target.path());
    ImportOpenSource.Builder open =
        ImportOpenSource.newBuilder()
            .setTree(request(from, target, patterns))
            .setBucket(from.bucket())
            .setArchived(archived)
            .setNoVersionIds(noVersionIds)
            .setNoReadCheck(noReadCheck)
            .setNewDestination(isNew);
    Optional.ofNullable(access.endpoint()).ifPresent(open::setEndpoint);
    TreeRequest request =
        TreeRequest.newBuilder().setThreads(threads).setImportOpenSource(open).build();
    if (isNew) {
      Files.createDirectories(target.path());
    }
    boolean hasStarted = false;
    try (ImportReport report = new ImportReport(Map::of, json, dryRun);
        TreeJobHandle job =
            TreeJobHandle.start(dryRun ? target.existing() : target.path(), request)) {
      TreeStatus last = report.await(job);
      hasStarted = last.containsCounts(OpenSourceImportJob.STARTED);
      if (!hasStarted) {
        throw new IOException(
            "nothing was imported: "
                + TerminalEscaper.escape(TreeJobHandle.reason(last.getFailure())));
      }
      return finish(last, report, report.excludedExample(), null);
    } finally {
      if (isNew && !hasStarted) {
        removeEmptyDirectories(target);
      }
    }
  }

  /** Removes the directories that a refused import has created. */
  private static void removeEmptyDirectories(TreeDestination target) {
    try {
      for (Path path = target.path();
          path != null && !path.equals(target.existing());
          path = path.getParent()) {
        Files.delete(path);
      }
    } catch (IOException ignored) {
      // the directory is in use, and the cause of the refusal matters more
    }
  }

  private List<String> optionsInOrder() {
    return spec.commandLine().getParseResult().matchedOptions().stream()
        .map(OptionSpec::longestName)
        .toList();
  }

  private ImportTree.Builder request(S3Prefix from, TreeDestination target, ImportTree patterns)
      throws IOException {
    ImportTree.Builder tree =
        patterns.toBuilder()
            .setPrefix(from.prefix())
            .setDelete(delete)
            .setDryRun(dryRun)
            .setNoDestination(dryRun && !Files.exists(target.path()))
            .setUmask(ProcessStatus.umask());
    for (Path point : MountTable.mountPointsBelow(target.mount(), target.path())) {
      tree.addMountPoints(FileNameCodec.byteString(point));
    }
    return tree;
  }

  /**
   * Prints the result, and returns the exit status.
   *
   * @param example an excluded file, if no file was selected
   * @param listingFailure why the command's own listing ended early
   */
  private int finish(
      TreeStatus last,
      ImportReport report,
      @Nullable String example,
      @Nullable Throwable listingFailure)
      throws IOException {
    report.printResult(!last.hasFailure());
    if (!last.hasFailure()) {
      if (example != null && !(include.isEmpty() && exclude.isEmpty())) {
        report.warnNothingSelected(example);
      }
      return report.hasSkipped() ? 1 : 0;
    }
    // If the listing fails, the job ends as if interrupted, and only the command knows why.
    Throwable cause =
        last.getFailure().getErrno() == ErrorCode.EINTR.code() ? listingFailure : null;
    if (cause != null && !(cause instanceof IOException)) {
      throw new IllegalStateException("listing the source failed unexpectedly", cause);
    }
    throw new IOException(
        (cause != null ? cause.getMessage() : JobReport.describe(destination, last.getFailure()))
            + "; the import is incomplete: the same command resumes it",
        cause);
  }
}
