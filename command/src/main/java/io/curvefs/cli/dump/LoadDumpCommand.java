package io.curvefs.cli.dump;

import io.curvefs.cli.fs.BucketRequestOptions;
import io.curvefs.cli.fs.ObjectOwnershipClient;
import io.curvefs.cli.inspect.SourceCommandLines;
import io.curvefs.cli.source.SourceRegistryClient;
import io.curvefs.cli.support.AdminClient;
import io.curvefs.cli.support.CommandTimeouts;
import io.curvefs.cli.support.FileSystemArgumentCommand;
import io.curvefs.cli.support.JsonObject;
import io.curvefs.cli.support.JsonOutput;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.localcluster.ShutdownCloser;
import io.curvefs.metaserver.coordinator.UnownedBucketMarker;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.AddressingStyleDetector;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.s3.UploadChecksumDetector;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * Creates a file system from a dump and the objects that it references. The file system does not
 * own the objects until the last step ({@link UnownedBucketMarker}), so an earlier failure cannot
 * delete any of them.
 */
@Command(
    name = "load",
    description = {
      "Create a file system from a metadata dump. It uses the same objects as the"
          + " original, and only one file system may own them: load a dump taken with"
          + " 'curvefs dump --release', or pass --copy or --take-over.",
      "The file system can be mounted once the load is complete. An interrupted load"
          + " can be run again. See docs/operating/dump.md."
    })
public final class LoadDumpCommand extends FileSystemArgumentCommand {
  /** The name under which the load's session appears in the list of mounts. */
  static final String SESSION = "curvefs load";

  private static final int INCOMPLETE_FILES_LISTED_MAX = 1000;

  @Parameters(
      index = "1",
      paramLabel = "FILE",
      description = "Dump file, plain or gzip-compressed. '-' is standard input.")
  private Path file;

  @Mixin private DumpBucketLocationOptions bucket;

  @Option(
      names = "--copy",
      description =
          "The bucket is a copy of the original bucket, and no other file system uses it.")
  private boolean copy;

  @Option(
      names = "--take-over",
      description =
          "The file system that owned the objects is permanently gone. If it still exists,"
              + " each will delete objects that the other needs.")
  private boolean takeOver;

  @Option(
      names = "--allow-missing",
      description =
          "Load even if objects are missing from the bucket; reading their data fails with EIO.")
  private boolean allowMissing;

  @Option(
      names = "--cache-cluster",
      paramLabel = "NAME",
      defaultValue = "",
      description = "Cache cluster for its mounts; see 'curvefs cachecluster'.")
  private String cacheCluster;

  @Option(names = "--dry-run", description = "Check the dump and the bucket; change nothing.")
  private boolean dryRun;

  @Option(names = "--json", description = "Print the report as JSON.")
  private boolean json;

  /** A file system in this cluster that has the dump's UUID and does not own its objects. */
  private record DetachedFileSystem(FileSystem fileSystem, UnownedBucketMarker bucket) {}

  @Override
  public Integer call() throws IOException {
    try (ShutdownCloser cleanup = new ShutdownCloser();
        AdminClient client = connect()) {
      DumpFile dump = check(cleanup);
      DumpHeader header = dump.header();
      DumpHeader.DumpedBucket dumped = header.bucket();
      if (dumped == null) {
        throw new IOException(
            ("'%s' was on volumes, and a dump does not record their blocks: migrate it with"
                    + " 'curvefs backup' and 'curvefs restore'")
                .formatted(header.name()));
      }
      Routing cluster = client.route("", CommandTimeouts.SHORT_TIMEOUT);
      if (!cluster.getOneHost() || (!header.sources().isEmpty() && !cluster.getImports())) {
        throw ObjectOwnershipClient.tooOld(null);
      }
      DetachedFileSystem left = findLeftover(client, header);
      DetachedFileSystem same = left != null && isTakenBack(left) ? left : null;
      ObjectStoreConfig asked =
          bucket.config(
              dumped,
              same == null
                  ? ObjectStoreConfig.getDefaultInstance()
                  : same.fileSystem.getObjectStore());
      BucketRequestOptions.requireSupport(client, asked.getOptions());
      String occasion =
          releaseId(header, asked, DumpBucketLocationOptions.isSameBucket(dumped, asked));
      ObjectStoreConfig store = AddressingStyleDetector.verifiedConfig(asked, header.uuid());
      try (ObjectStore objects =
          S3ObjectStore.open(S3Location.of(store), S3ConnectionLimits.DEFAULTS)) {
        ObjectOwnershipClaims notes =
            new ObjectOwnershipClaims(objects, header.uuid(), occasion, cluster.getClusterUuid());
        if (!takeOver) {
          notes.requireUnclaimed(left == null ? null : left.bucket.token());
        }
        List<String> incompleteFiles = findIncompleteFiles(dump, objects, store);
        if (!dryRun) {
          ObjectStoreConfig probed = UploadChecksumDetector.probedConfig(store, header.uuid());
          DetachedFileSystem whole =
              same != null ? same : createAndLoad(client, dump, probed, left, notes);
          takeOwnership(client, whole, probed, notes);
        }
        printReport(dump, store, incompleteFiles, same != null);
      }
      return 0;
    }
  }

  /** Validates the dump. Input that cannot be read twice is spooled to a temporary file. */
  private DumpFile check(ShutdownCloser cleanup) throws IOException {
    boolean isStandardInput = file.toString().equals(DumpCommand.STANDARD_STREAM);
    Path readable = file;
    if (!isStandardInput && Files.isDirectory(file)) {
      throw new IOException(file + " is a directory: pass a file written by 'curvefs dump'");
    }
    if (isStandardInput || !Files.isRegularFile(file)) {
      Path kept = Files.createTempFile("curvefs-load-", ".jsonl");
      cleanup.add(() -> Files.deleteIfExists(kept));
      try (InputStream in = isStandardInput ? System.in : Files.newInputStream(file);
          OutputStream out = Files.newOutputStream(kept)) {
        in.transferTo(out);
      }
      readable = kept;
    }
    try (ProgressLine progress = new ProgressLine()) {
      return DumpFile.check(
          isStandardInput ? "standard input" : file.toString(),
          readable,
          lines -> progress.show("checking the dump: " + lines + " lines"));
    }
  }

  /**
   * Finds a detached file system with the dump's UUID: the remains of an earlier load, one that is
   * being deleted, or the released original.
   *
   * @throws IOException if another file system conflicts with the load
   */
  private @Nullable DetachedFileSystem findLeftover(AdminClient client, DumpHeader header)
      throws IOException {
    DetachedFileSystem left = null;
    for (FileSystemStatus status : client.fileSystems("", CommandTimeouts.SHORT_TIMEOUT)) {
      FileSystem other = status.getFileSystem();
      UnownedBucketMarker parked = UnownedBucketMarker.of(other);
      boolean hasName = other.getName().equals(name);
      if (!other.getUuid().equals(header.uuid())) {
        if (hasName) {
          throw new IOException("file system '" + name + "' already exists: choose another name");
        }
      } else if (parked == null) {
        throw new IOException(
            isBeingDeleted(other)
                ? ("file system '%s' is being deleted with its objects: wait until that is done,"
                        + " then load from a copy of the bucket with --copy")
                    .formatted(other.getName())
                : ("file system '%s' in this cluster owns the dump's objects: use it, or replace it"
                        + " after 'curvefs fs delete %s --keep-objects'")
                    .formatted(other.getName(), other.getName()));
      } else if (parked.reason() == UnownedBucketMarker.Reason.LOADING || isBeingDeleted(other)) {
        left = new DetachedFileSystem(other, parked);
      } else if (hasName && parked.token().equals(header.release())) {
        // includes its access keys
        left =
            new DetachedFileSystem(
                client.route(name, CommandTimeouts.SHORT_TIMEOUT).getFileSystem(), parked);
      } else {
        throw new IOException(
            ("file system '%s' in this cluster has released these objects: load its last dump"
                    + " under that name, or first run 'curvefs fs delete %s', which keeps them")
                .formatted(other.getName(), other.getName()));
      }
    }
    return left;
  }

  private static boolean isBeingDeleted(FileSystem fileSystem) {
    return fileSystem.getState() == FileSystem.State.DELETING;
  }

  /**
   * Returns whether this is the dumped file system itself, which only needs to regain ownership of
   * its objects.
   */
  private static boolean isTakenBack(DetachedFileSystem left) {
    return left.bucket.reason() == UnownedBucketMarker.Reason.RELEASED
        && !isBeingDeleted(left.fileSystem);
  }

  /**
   * Returns an ID for the event that left the objects without an owner; see {@link
   * ObjectOwnershipClaims}.
   *
   * @throws IOException if they may still have an owner
   */
  private String releaseId(DumpHeader header, ObjectStoreConfig store, boolean isSameBucket)
      throws IOException {
    if (copy && isSameBucket) {
      throw new IOException(
          ("bucket %s is the dump's original bucket, not a copy: specify the copy with"
                  + " --bucket or --endpoint")
              .formatted(store.getBucket()));
    }
    if (header.release() != null) {
      return header.release();
    }
    if (!copy && !takeOver) {
      throw new IOException(
          ("'%s' still owned its objects when it was dumped, and two owners would delete"
                  + " each other's objects: dump it with --release, load into a copy of the bucket"
                  + " with --copy, or pass --take-over if it is permanently gone")
              .formatted(header.name()));
    }
    String place =
        DumpBucketLocationOptions.normalizedLocation(store.getEndpoint(), store.getBucket());
    return UUID.nameUUIDFromBytes(place.getBytes(StandardCharsets.UTF_8)).toString();
  }

  /**
   * Checks the bucket for the dump's objects, and returns the first paths of files with missing
   * objects.
   */
  private List<String> findIncompleteFiles(
      DumpFile dump, ObjectStore objects, ObjectStoreConfig store) throws IOException {
    String uuid = dump.header().uuid();
    String marker = ObjectKeys.marker(uuid);
    if (objects.list(marker, null, 1).objects().isEmpty()) {
      throw new IOException(
          "bucket %s has no objects of file system '%s' (%s): specify the bucket that has them"
              .formatted(store.getBucket(), dump.header().name(), marker));
    }
    DumpObjectReferences needed = dump.objects();
    try (TerminalProgressBar bar = TerminalProgressBar.ofSteps("find", needed.count())) {
      needed.findIn(objects, uuid, found -> bar.show(found, "objects"));
    }
    if (needed.missing() == 0) {
      return List.of();
    }
    Set<String> incompleteFiles = new LinkedHashSet<>();
    dump.read(
        entry -> {
          if (incompleteFiles.size() < INCOMPLETE_FILES_LISTED_MAX
              && entry instanceof DumpEntry.ExtentsEntry extents
              && needed.lacks(extents)) {
            incompleteFiles.add(FileNameCodec.of(entry.path()));
          }
        },
        lines -> {});
    if (!allowMissing) {
      throw new IOException(
          ("bucket %s is missing %d of %d objects, the first in %s: restore them, take a"
                  + " newer dump, or pass --allow-missing; adding --dry-run lists the affected files")
              .formatted(
                  store.getBucket(),
                  needed.missing(),
                  needed.count(),
                  incompleteFiles.iterator().next()));
    }
    return List.copyOf(incompleteFiles);
  }

  /** Creates the file system and all of its files. */
  private DetachedFileSystem createAndLoad(
      AdminClient client,
      DumpFile dump,
      ObjectStoreConfig store,
      @Nullable DetachedFileSystem left,
      ObjectOwnershipClaims notes)
      throws IOException {
    if (left != null) {
      if (!json) {
        System.out.println(
            "waiting until the remains of '" + left.fileSystem.getName() + "' are deleted");
      }
      new ObjectOwnershipClient(client, left.fileSystem.getName())
          .discard(left.bucket, left.fileSystem);
      notes.remove(left.bucket.token());
    }
    UnownedBucketMarker parked =
        new ObjectOwnershipClient(client, name)
            .create(
                CreateFsRequest.newBuilder()
                    .setUuid(dump.header().uuid())
                    .setObjectStore(store)
                    .setCacheCluster(cacheCluster)
                    .setSliceSecondsMin(SliceIdReuseGuard.sliceSecondsMin(dump.objects()))
                    .setSmallWrites(dump.header().smallWrites())
                    .setTrashSeconds(dump.header().trashSeconds()));
    // also closed on Ctrl-C, so the next load need not wait for it to expire
    try (ShutdownCloser session = new ShutdownCloser()) {
      MetaClient meta = session.add(connect(name, SESSION));
      FileSystem made = meta.fileSystem();
      if (!parked.equals(UnownedBucketMarker.of(made))) {
        throw new IOException("another load ran at the same time");
      }
      SliceIdReuseGuard.require(client, made, dump.objects());
      for (DumpedSource source : dump.header().sources()) {
        SourceRegistryClient.put(client, name, source.toSource());
      }
      try (TerminalProgressBar bar = TerminalProgressBar.ofSteps("load", dump.totals().lines())) {
        DumpTreeImporter.load(dump, meta, lines -> bar.show(lines, "lines"));
      }
      requireInodes(client, dump.totals().inodes());
      return new DetachedFileSystem(made, parked);
    } catch (IOException e) {
      throw new IOException(
          ("%s; '%s' is not loaded and no object was changed: load it again, or run"
                  + " 'curvefs fs delete %s'")
              .formatted(e.getMessage(), name, name),
          e);
    }
  }

  private void requireInodes(AdminClient client, long wanted) throws IOException {
    ReadRequest.Builder usage = ReadRequest.newBuilder().setGetUsage(GetUsage.getDefaultInstance());
    long found =
        client
            .readAll(client.route(name, CommandTimeouts.SHORT_TIMEOUT), usage, CommandTimeouts.LONG)
            .values()
            .stream()
            .mapToLong(ReadReply::getUsedInodes)
            .sum();
    if (found != wanted) {
      throw new IOException("it has %d inodes, but the dump has %d".formatted(found, wanted));
    }
  }

  private void takeOwnership(
      AdminClient client,
      DetachedFileSystem whole,
      ObjectStoreConfig store,
      ObjectOwnershipClaims notes)
      throws IOException {
    if (takeOver) {
      notes.forceClaim(whole.bucket.token());
    } else {
      notes.claim(whole.bucket.token());
    }
    new ObjectOwnershipClient(client, name).takeOwnership(whole.bucket, whole.fileSystem, store);
  }

  private void printReport(
      DumpFile dump, ObjectStoreConfig store, List<String> incompleteFiles, boolean isTakenBack) {
    DumpObjectReferences objects = dump.objects();
    List<DumpedSource> withoutKeys =
        dump.header().sources().stream()
            .filter(source -> !isTakenBack && source.needsKeys(store))
            .toList();
    if (json) {
      JsonOutput.print(
          DumpCommand.describe(file, name, dump.header(), dump.totals())
              .with("objects", objects.count())
              .with("missing_objects", objects.missing())
              .with("incomplete_files", incompleteFiles)
              .with(
                  "sources_without_keys",
                  withoutKeys.stream()
                      .map(
                          source ->
                              new JsonObject()
                                  .with("url", source.url())
                                  .with("endpoint", source.bucket().endpoint()))
                      .toList())
              .with("taken_back", isTakenBack)
              .with("dry_run", dryRun));
      return;
    }
    String done = isTakenBack ? "took back" : "loaded";
    System.out.printf(
        "%s '%s': %s, in %d objects%n",
        dryRun ? "would load" : done, name, DumpCommand.text(dump.totals()), objects.count());
    if (!incompleteFiles.isEmpty()) {
      System.out.printf(
          "%d objects are missing; these files cannot be read completely%s:%n",
          objects.missing(),
          incompleteFiles.size() < INCOMPLETE_FILES_LISTED_MAX ? "" : ", and perhaps more");
      incompleteFiles.forEach(path -> System.out.println("  " + TerminalEscaper.escape(path)));
    }
    if (!withoutKeys.isEmpty()) {
      System.out.println(
          "a dump has no keys for import sources; before reading imported files, set"
              + " CURVEFS_SECRET_KEY and run:");
      withoutKeys.forEach(
          source -> System.out.println("  " + SourceCommandLines.setKeys(name, source.toSource())));
    }
  }
}
