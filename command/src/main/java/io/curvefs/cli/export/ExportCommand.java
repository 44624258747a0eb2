package io.curvefs.cli.export;

import io.curvefs.admin.fs.BucketResolver;
import io.curvefs.admin.support.InterruptibleRunner;
import io.curvefs.cli.fs.BucketAddressingOption;
import io.curvefs.cli.fs.BucketCredentialOptions;
import io.curvefs.cli.fs.BucketRequestOptions;
import io.curvefs.cli.snapshot.OmittedSnapshots;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.control.TreeJobHandle;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Writes a tree of a mount to a bucket as plain objects. */
@Command(
    name = "export",
    description = {
      "Write a tree to an S3 bucket as plain objects. Each file becomes one object that any S3"
          + " client can read, and that appears only when it is complete.",
      "Unchanged files are not uploaded again, so the same command resumes an interrupted export."
          + " Nothing is deleted without --delete.",
      "Entries that cannot be objects are skipped and listed. The exit status is then 1."
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  curvefs export /mnt/train/runs/42 s3://models/run-42/",
      "  curvefs export /mnt/train/runs/42 s3://models/run-42/ --delete --dry-run"
    })
public final class ExportCommand implements Callable<Integer> {
  /** How long an interrupted command waits for its aborts; within Kubernetes' grace period. */
  private static final Duration STOP_TIMEOUT = Duration.ofSeconds(20);

  @Parameters(index = "0", paramLabel = "SRC", description = "A directory or a file in a mount.")
  private Path source;

  @Parameters(
      index = "1",
      paramLabel = "s3://BUCKET/PREFIX",
      description = "The prefix that receives the contents of SRC.")
  private String url;

  @Option(
      names = "--endpoint",
      paramLabel = "URL",
      description =
          "S3 endpoint of the target; '' for AWS. Default: that of the file system if it has the"
              + " bucket, else that of your AWS settings")
  private @Nullable String endpoint;

  @Option(
      names = "--region",
      paramLabel = "REGION",
      description = "S3 region of the target. Default: detected")
  private @Nullable String region;

  @Option(
      names = "--profile",
      paramLabel = "NAME",
      description = "AWS profile with the endpoint and the credentials.")
  private @Nullable String profile;

  @Mixin private BucketAddressingOption addressing;

  @Mixin private BucketCredentialOptions keys;
  @Mixin private BucketRequestOptions headers;

  @Option(
      names = "--delete",
      description = "After the uploads, delete the objects under the prefix that have no file.")
  private boolean delete;

  @Option(
      names = "--dry-run",
      description = "Change nothing; list what would be uploaded and deleted.")
  private boolean dryRun;

  @Option(names = "--overwrite", description = "Also upload the files that are unchanged.")
  private boolean overwrite;

  @Option(
      names = "--follow-links",
      description = "Export what symbolic links point to, instead of skipping them.")
  private boolean followLinks;

  @Option(
      names = "--other-service",
      description =
          "Confirm that the target is not an import source that has the same bucket name at"
              + " another endpoint.")
  private boolean isOtherService;

  @Option(
      names = "--threads",
      paramLabel = "N",
      defaultValue = "64",
      description = "Maximum number of files, and of parts, in flight. Default: ${DEFAULT-VALUE}")
  private int threads;

  @Option(names = "--json", description = "Print the result as JSON.")
  private boolean json;

  @Override
  public Integer call() throws IOException {
    ExportOptions options = new ExportOptions(delete, dryRun, overwrite, followLinks, threads);
    S3Prefix target = S3Prefix.parse(url);
    Path root = resolveSource();
    FileSystem locations = TreeJobHandle.locations(root, target.bucket(), target.prefix());
    BucketResolver resolver = new BucketResolver(endpoint, region, profile);
    S3Location location =
        resolver.locate(
            locations,
            resolver.namedEndpoint(),
            (service, usesSettings) -> resolveAt(resolver, root, locations, target, service));
    resolver.settings().hideMalformedFiles();
    ExportReport report = new ExportReport(target, dryRun, json);
    try (TreeExporter exporter =
        new TreeExporter(
            location, target.prefix(), options, PartBufferPool.defaultBudgetBytes(), report)) {
      runUntilInterrupted(exporter, root, report);
    }
    OmittedSnapshots.print(root);
    return report.hasSkipped() ? 1 : 0;
  }

  private S3Location resolveAt(
      BucketResolver resolver, Path root, FileSystem locations, S3Prefix target, String service)
      throws IOException {
    ObjectStoreConfig own = locations.getObjectStore();
    boolean hasOwnRegion =
        !own.getRegion().isEmpty() && ImportSources.isSameEndpoint(service, own.getEndpoint());
    S3Location requested =
        new S3Location(
            target.bucket(),
            resolver.expand(service),
            hasOwnRegion ? own.getRegion() : BucketResolver.DEFAULT_REGION,
            credentials(resolver),
            Boolean.TRUE.equals(addressing.virtualHost()),
            headers.forExport(own.getOptions()));
    ExportTargetGuard.requireNoClosedSource(root, target, requested.endpoint());
    ExportTargetGuard.requireNoSource(
        target, requested.endpoint(), locations.getSourcesList(), isOtherService);
    return resolver.probe(
        requested, target.prefix(), hasOwnRegion, addressing.virtualHost() == null);
  }

  private S3Credentials credentials(BucketResolver resolver) {
    if (profile == null) {
      keys.requirePair();
    }
    return keys.access().isEmpty() ? resolver.settings().credentials() : keys.credentials();
  }

  private Path resolveSource() throws IOException {
    Path root = source.toRealPath();
    if (MountTable.containing(root).isEmpty()) {
      throw new IOException(
          FileNameCodec.of(source)
              + " is not in a CurveFS mount: 'grep fuse.curvefs /proc/mounts' lists them");
    }
    return root;
  }

  /** After SIGINT or SIGTERM, the process exits with that signal's usual status. */
  private static void runUntilInterrupted(TreeExporter exporter, Path root, ExportReport report)
      throws IOException {
    CountDownLatch ended = new CountDownLatch(1);
    Thread hook = new Thread(() -> stop(exporter, ended, report), "cancel");
    Runtime.getRuntime().addShutdownHook(hook);
    boolean hasReachedEnd = false;
    try {
      exporter.run(root);
      hasReachedEnd = true;
    } finally {
      report.finish(hasReachedEnd, exporter.unfinishedUploads());
      ended.countDown();
      try {
        Runtime.getRuntime().removeShutdownHook(hook);
      } catch (IllegalStateException exiting) {
        InterruptibleRunner.sleepUntil(System.nanoTime() + STOP_TIMEOUT.toNanos());
      }
    }
  }

  private static void stop(TreeExporter exporter, CountDownLatch ended, ExportReport report) {
    exporter.cancel();
    try {
      if (!ended.await(STOP_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS)) {
        report.finish(false, exporter.unfinishedUploads());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    System.err.println("curvefs: interrupted: run the same command again to resume");
  }
}
