package io.curvefs.client.tree.importing;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.text.ShellQuoter;
import io.curvefs.client.tree.InputParser.MemoryClaim;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectVersion;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.s3.S3PrefixListing;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.objectstore.s3.SourceReadProbe;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportOpenSource;
import io.curvefs.proto.ImportPage;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportTree;
import io.curvefs.proto.TreeProblem;
import io.curvefs.slice.ImportSources;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * Imports for a caller without a token, from a source that an admin has opened to them. The mount
 * lists the source itself, so the caller gets no credentials and supplies no keys. Single use.
 */
public final class OpenSourceImportJob implements TreeJob {
  /** The count that becomes 1 once the source has passed all checks. */
  public static final String STARTED = "started";

  private static final int LISTING_THREADS_MAX = 32;

  private static final Pattern FILE_SYSTEM_PREFIX =
      Pattern.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/");

  private final Vfs vfs;
  private final SourcePolicy sources;
  private final ImportOpenSource request;
  private final ImportTree tree;
  private final Map<String, Long> published = new HashMap<>();

  public OpenSourceImportJob(Vfs vfs, SourcePolicy sources, ImportOpenSource request) {
    this.vfs = vfs;
    this.sources = sources;
    this.request = request;
    this.tree = request.getTree();
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    String prefix = tree.getPrefix();
    // Some stores and proxies resolve "..", which would lead out of the source.
    if (ImportJob.pathProblem(prefix) != null || !(prefix.isEmpty() || prefix.endsWith("/"))) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL,
          "without a token, the prefix must be a path without '//', '.' and '..'");
    }
    FileSystem fileSystem = vfs.trees().meta().latestFileSystem();
    ImportSource source = openSource(fileSystem, job.caller());
    sources.require(fileSystem, source);
    try {
      importFrom(job, fileSystem, source);
    } catch (ObjectStoreException e) {
      String message = String.valueOf(e.getMessage());
      String key = source.getStore().getAccessKey(); // a store may quote it
      throw new IOException(key.isEmpty() ? message : message.replace(key, "***"), e);
    }
  }

  /** Returns the source with the longest prefix among those that are open to the caller. */
  private ImportSource openSource(FileSystem fileSystem, JobCaller caller)
      throws ErrorCodeException {
    List<ImportSource> open =
        fileSystem.getSourcesList().stream()
            .filter(one -> one.getStore().getBucket().equals(request.getBucket()))
            .filter(one -> tree.getPrefix().startsWith(one.getPrefix()))
            .filter(one -> !request.hasEndpoint() || isAt(one, request.getEndpoint()))
            .filter(one -> ImportSources.isOpenTo(one, caller.uid(), caller::isInGroup))
            .sorted(Comparator.comparingInt(one -> -one.getPrefix().length()))
            .toList();
    if (open.isEmpty()) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          "you have no token, and %s is not open to you: an admin can open it with 'curvefs source set %s %s --allow-user %s'"
              .formatted(
                  url(),
                  fileSystem.getName(),
                  ShellQuoter.quote(url()),
                  Integer.toUnsignedString(caller.uid())));
    }
    if (!open.stream().allMatch(one -> isAt(one, open.get(0).getStore().getEndpoint()))) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL,
          url() + " is registered at several endpoints: choose one with --endpoint");
    }
    return open.get(0);
  }

  private static boolean isAt(ImportSource source, String endpoint) {
    return ImportSources.isSameEndpoint(source.getStore().getEndpoint(), endpoint);
  }

  private String url() {
    return "s3://" + request.getBucket() + "/" + tree.getPrefix();
  }

  private void importFrom(TreeJobContext job, FileSystem fileSystem, ImportSource source)
      throws IOException {
    // The job's minimum covers one thread. Half of each thread's memory is for queued pages.
    int further = Math.min(job.workers(), LISTING_THREADS_MAX) - 1;
    int threads = 1 + job.reservation().reserveThreads(further, TreeJobContext.TASK_BYTES);
    ImportListing listing =
        new ImportListing(
            tree.getPrefix(),
            filter(fileSystem),
            request.getArchived(),
            threads * (TreeJobContext.TASK_BYTES / 2));
    try (S3PrefixListing bucket =
        S3PrefixListing.open(
            S3Location.of(source, fileSystem.getObjectStore()),
            tree.getPrefix(),
            !request.getNoVersionIds(),
            threads)) {
      if (!tree.getDelete() || tree.getNoDestination() || request.getNewDestination()) {
        ImportListing.requireObjects(bucket, new S3Prefix(request.getBucket(), tree.getPrefix()));
      }
      listing.start(bucket, threads);
      if (!tree.getDryRun() && !request.getNoReadCheck()) {
        checkReading(job, fileSystem, source, listing);
      }
      job.count(STARTED, 1);
      new ImportJob(vfs, tree).run(job, source, memory -> nextPage(job, listing, memory));
    } finally {
      listing.abort(new ErrorCodeException(ErrorCode.EINTR));
    }
    String example = listing.exampleIfNoFileIncluded();
    if (example != null) {
      job.report(
          TreeProblem.newBuilder()
              .setExcludedExample(true)
              .setPath(ByteString.copyFromUtf8(example))
              .build());
    }
  }

  /** Leaves out the blocks and backups of file systems, which hold the files of other users. */
  private Predicate<String> filter(FileSystem fileSystem) {
    ImportFilter patterns = new ImportFilter(tree);
    String own = ObjectKeys.prefix(fileSystem.getUuid());
    boolean isOwnBucket = request.getBucket().equals(fileSystem.getObjectStore().getBucket());
    return path -> {
      String key = tree.getPrefix() + path;
      return !key.startsWith(own)
          && !(isOwnBucket && FILE_SYSTEM_PREFIX.matcher(key).lookingAt())
          && !ObjectKeys.isBlockOrBackup(key)
          && patterns.accepts(path);
    };
  }

  private void checkReading(
      TreeJobContext job, FileSystem fileSystem, ImportSource source, ImportListing listing)
      throws IOException {
    Runnable progress =
        () -> {
          publish(job, listing);
          if (job.isCancelled()) {
            listing.abort(new ErrorCodeException(ErrorCode.EINTR));
          }
        };
    SourceReadProbe.run(
        source,
        fileSystem.getObjectStore(),
        listing.awaitSamples(progress).stream()
            .map(one -> new ObjectVersion(one.key(), one.bytes(), one.etag(), one.versionId()))
            .toList(),
        SourceCheckJob.TIMEOUT);
  }

  private ImportPage nextPage(TreeJobContext job, ImportListing listing, MemoryClaim memory)
      throws IOException {
    byte[] page = null;
    while (page == null) {
      job.checkCancelled();
      page = listing.poll();
      publish(job, listing);
    }
    if (page.length > 0) {
      return ImportJob.read(new ByteArrayInputStream(page), memory);
    }
    if (listing.failure() instanceof IOException known) {
      throw known;
    }
    throw new IllegalStateException("listing the source failed unexpectedly", listing.failure());
  }

  private void publish(TreeJobContext job, ImportListing listing) {
    Map<String, Long> counts = listing.counts();
    counts.forEach((name, count) -> job.count(name, count - published.getOrDefault(name, 0L)));
    published.putAll(counts);
  }
}
