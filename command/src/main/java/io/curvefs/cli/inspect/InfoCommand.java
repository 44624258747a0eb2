package io.curvefs.cli.inspect;

import io.curvefs.admin.inspect.FileObjectRange;
import io.curvefs.admin.inspect.InodeWithPaths;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.admin.support.JsonOutput;
import io.curvefs.cli.support.FileSystemStatusReport;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.tree.JobResults;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.inspect.InodePathResolver;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.client.tree.inspect.InodeInfoJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.DescribeInode;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeFacts;
import io.curvefs.proto.Session;
import io.curvefs.proto.TreeRequest;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows where a file is stored, or which files use an object. */
@Command(
    name = "info",
    description = {
      "Show where a file is stored, or which files use an object.",
      "  curvefs info /mnt/data/a.bin     a path on a mount; needs no token",
      "  curvefs info NAME /a.bin         a path within a file system",
      "  curvefs info NAME 68719476737    an inode",
      "  curvefs info NAME UUID/data/3f/01d8a2c400000007_0_4194304    an object key,"
          + " or its last component",
      "  curvefs info NAME s3://datasets/a.bin    an imported object"
    })
public final class InfoCommand extends PathArgumentCommand {
  private static final Pattern INODE = Pattern.compile("[0-9]+");
  private static final String URL_SCHEME = "s3://";

  /** Accepts any prefix that tools put before a key, such as s3://bucket/. */
  private static final Pattern OBJECT =
      Pattern.compile(
          "(?:(?:.*/)?([0-9a-f-]{36})/data/[0-9a-f]{2}/)?([0-7][0-9a-f]{15})_([0-9]{1,2})_([1-9][0-9]{0,6})");

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH|INODE|OBJECT",
      description = "An argument that starts with a slash is a path. Default: /")
  private @Nullable String target;

  @Option(
      names = "--pieces",
      paramLabel = "N",
      defaultValue = "100",
      description =
          "Number of extents to show, each with its object or volume. Default: ${DEFAULT-VALUE}")
  private int piecesMax;

  @Override
  public Integer call() throws IOException {
    if (piecesMax < 0) {
      throw new IllegalArgumentException("option --pieces=" + piecesMax + " must be 0 or more");
    }
    if (target == null
        && (OBJECT.matcher(first).matches() || first.startsWith(URL_SCHEME))
        && Files.notExists(FileNameCodec.path(first))) {
      throw new IllegalArgumentException(
          "file system name missing for this object: use 'curvefs info NAME " + first + "'");
    }
    MountedPath mounted = target == null ? detectMount(false) : null;
    AdminClient client = mounted == null ? connect() : connectWithToken(mounted.mount());
    if (client == null) {
      printFromMount(Objects.requireNonNull(mounted));
      return 0;
    }
    try (client;
        ProgressLine bars = new ProgressLine()) {
      SessionlessFileSystemReader asked = new SessionlessFileSystemReader(client, fileSystem());
      UncachedMetadataReader reads = new UncachedMetadataReader(asked);
      Matcher object = OBJECT.matcher(target == null || target.startsWith("/") ? "" : target);
      if (object.matches()) {
        printObject(asked, key(asked.routing().getFileSystem(), object), bars);
      } else if (target != null && target.startsWith(URL_SCHEME)) {
        SourceObjectReport report = SourceObjectReport.of(reads, target, bars::showTask);
        bars.clear();
        if (json) {
          JsonOutput.print(report.toJson());
        } else {
          report.print();
        }
      } else {
        InodeWithPaths named = resolveWithPaths(reads, mounted, bars::showTask);
        InodeReport report = new InodeReport(inode -> named, piecesMax);
        InodeInfoJob.describe(reads, JobCaller.ROOT, named.inode(), report::receive);
        bars.clear();
        print(report);
      }
    } catch (ErrorCodeException e) {
      throw suggestPathForm(e, "info PATH");
    }
    return 0;
  }

  private void printFromMount(MountedPath mounted) throws IOException {
    List<String> paths = List.of(FileNameCodec.of(mounted.mount().inFileSystem(mounted.path())));
    InodeReport report = new InodeReport(inode -> new InodeWithPaths(inode, paths), piecesMax);
    new JobResults<>(InodeFacts.parser(), report::receive)
        .query(
            mounted.path(),
            TreeRequest.newBuilder().setDescribeInode(DescribeInode.getDefaultInstance()));
    print(report);
  }

  private void print(InodeReport report) {
    if (json) {
      JsonOutput.print(report.toJson());
    } else {
      report.print();
    }
  }

  /**
   * Resolves the inode and its paths. Searches the directory tree only when that is unavoidable.
   */
  private InodeWithPaths resolveWithPaths(
      UncachedMetadataReader reads, @Nullable MountedPath mounted, TaskProgressListener progress)
      throws IOException {
    boolean isNumber = target != null && INODE.matcher(target).matches();
    Inode inode = isNumber ? inodeByNumber(reads, String.valueOf(target)) : find(reads, target);
    boolean isDirectory = inode.getType() == FileType.DIRECTORY;
    InodePathResolver paths = new InodePathResolver(reads, progress);
    if (!isNumber && mounted == null && (isDirectory || inode.getNlink() == 1)) {
      return new InodeWithPaths(inode, List.of(displayPath(target)));
    }
    if (mounted != null
        && !isDirectory
        && inode.getNlink() == 1
        && !mounted.path().equals(mounted.mount().point())) {
      InodeId parent = mounted.inode(Objects.requireNonNull(mounted.path().getParent()));
      return new InodeWithPaths(
          inode, List.of(paths.of(parent, FileNameCodec.byteString(mounted.path().getFileName()))));
    }
    return new InodeWithPaths(
        inode, paths.of(List.of(inode)).getOrDefault(inode.getId(), List.of()));
  }

  private Inode inodeByNumber(UncachedMetadataReader reads, String digits) throws IOException {
    BigInteger number = new BigInteger(digits);
    try {
      if (number.signum() > 0 && number.bitLength() < Long.SIZE) {
        return reads.inode(new InodeId(number.longValue()));
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
    }
    throw new IOException(
        "'%s' has no inode %s: for a file with that name, use /%s"
            .formatted(first, digits, digits));
  }

  private static DataObjectKey key(FileSystem fileSystem, Matcher typed) throws IOException {
    if (typed.group(1) != null && !typed.group(1).equals(fileSystem.getUuid())) {
      throw new IOException(
          ("that object does not belong to '%s', whose keys start with %s: 'curvefs fs list"
                  + " --json' shows each file system's UUID")
              .formatted(fileSystem.getName(), fileSystem.getUuid()));
    }
    return new DataObjectKey(
        fileSystem.getUuid(),
        Long.parseLong(typed.group(2), 16),
        Integer.parseInt(typed.group(3)),
        Integer.parseInt(typed.group(4)));
  }

  private void printObject(SessionlessFileSystemReader asked, DataObjectKey key, ProgressLine bars)
      throws IOException {
    UncachedMetadataReader reads = new UncachedMetadataReader(asked);
    ObjectReferences owners;
    try (ObjectStore store = asked.openBucket("give a path or an inode")) {
      owners = ObjectReferences.of(reads, store, key, bars::showTask);
    }
    List<InodeWithPaths> files = InodeWithPaths.all(reads, owners.files().keySet(), bars::showTask);
    Optional<Session> writer =
        asked.sessions().stream()
            .filter(session -> session.getId() == key.sliceId() >>> Integer.SIZE)
            .findAny();
    bars.clear();
    if (json) {
      JsonOutput.print(toJson(reads.fileSystem(), key, owners, files, writer.orElse(null)));
      return;
    }
    ObjectListPage.ListedObject stored = owners.stored();
    InodeReport.printLine("object", ObjectKeys.block(key));
    InodeReport.printLine(
        "bucket",
        FileSystemStatusReport.bucket(reads.fileSystem())
            + (stored == null
                ? (owners.isInline() ? ": not uploaded yet" : ": MISSING from the bucket")
                : ": %d bytes, written %s".formatted(stored.bytes(), stored.modified())));
    writer.ifPresent(
        session -> InodeReport.printLine("written by", TerminalEscaper.escape(writer(session))));
    for (InodeWithPaths file : files) {
      List<FileObjectRange> pieces = owners.files().getOrDefault(file.id(), List.of());
      InodeReport.printLine(
          "file",
          "%s, inode %d: %s"
              .formatted(
                  file,
                  file.id(),
                  pieces.isEmpty()
                      ? "hidden by later writes"
                      : "%d bytes at offset %d"
                          .formatted(
                              pieces.stream().mapToLong(FileObjectRange::length).sum(),
                              pieces.get(0).offset())));
    }
    if (files.isEmpty()) {
      String gc =
          stored == null ? "" : "; 'curvefs gc " + first + "' shows whether it can be deleted";
      InodeReport.printLine(
          "file",
          "none"
              + (owners.isQueued()
                  ? "; the metaservers will delete it once no backup holds it"
                  : gc));
    }
  }

  private static String writer(Session session) {
    return session.getHost() + ":" + session.getMountPoint();
  }

  private static JsonObject toJson(
      FileSystem fileSystem,
      DataObjectKey key,
      ObjectReferences owners,
      List<InodeWithPaths> files,
      @Nullable Session writer) {
    JsonObject described =
        new JsonObject()
            .with("file_system", fileSystem.getName())
            .with("object", ObjectKeys.block(key))
            .with("bucket", FileSystemStatusReport.bucket(fileSystem));
    ObjectListPage.ListedObject stored = owners.stored();
    described.put("stored", stored != null);
    if (stored != null) {
      described.with("size_bytes", stored.bytes()).put("modified", stored.modified().toString());
    }
    if (writer != null) {
      described.put("written_by", writer(writer));
    }
    return described
        .with("inline", owners.isInline())
        .with("queued", owners.isQueued())
        .with(
            "files",
            files.stream()
                .map(
                    file ->
                        file.toJson()
                            .with(
                                "pieces",
                                toJson(owners.files().getOrDefault(file.id(), List.of()))))
                .toList());
  }

  private static List<JsonObject> toJson(List<FileObjectRange> pieces) {
    return pieces.stream()
        .map(
            piece ->
                new JsonObject()
                    .with("offset_bytes", piece.offset())
                    .with("length_bytes", piece.length())
                    .with("object_offset_bytes", piece.objectOffset()))
        .toList();
  }
}
