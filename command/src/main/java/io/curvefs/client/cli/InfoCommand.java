package io.curvefs.client.cli;

import com.google.protobuf.ByteString;
import io.curvefs.client.inspect.InodePaths;
import io.curvefs.client.inspect.InodeReads;
import io.curvefs.client.inspect.WorkProgress;
import io.curvefs.client.objects.ObjectOwners;
import io.curvefs.client.objects.ObjectPiece;
import io.curvefs.client.terminal.LiveProgress;
import io.curvefs.client.text.Printable;
import io.curvefs.client.text.RawText;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.BlockKey;
import io.curvefs.objectstore.ListPage;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Session;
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
      "  curvefs info /mnt/data/a.bin     a path on a mount of this host",
      "  curvefs info NAME /a.bin         a path within a file system",
      "  curvefs info NAME 68719476737    an inode",
      "  curvefs info NAME UUID/data/3f/01d8a2c400000007_0_4194304    an object key,"
          + " or its last component"
    })
final class InfoCommand extends PathCommand {
  private static final Pattern INODE = Pattern.compile("[0-9]+");

  /** Accepts any prefix that tools put before a key, such as s3://bucket/. */
  private static final Pattern OBJECT =
      Pattern.compile(
          "(?:(?:.*/)?([0-9a-f-]{36})/data/[0-9a-f]{2}/)?([0-7][0-9a-f]{15})_([0-9]{1,2})_([1-9][0-9]{0,6})");

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "PATH|INODE|OBJECT",
      description = "An argument that starts with a slash is a path. Default: /")
  private @Nullable String what;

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
    if (what == null && OBJECT.matcher(first).matches() && Files.notExists(RawText.path(first))) {
      throw new IllegalArgumentException(
          "file system name missing for this object: use 'curvefs info NAME " + first + "'");
    }
    Mounted mounted = what == null ? lookForMount(false) : null;
    try (AdminClient client = connect();
        LiveProgress bars = new LiveProgress()) {
      AskedFileSystem asked = new AskedFileSystem(client, fileSystem());
      Matcher object = OBJECT.matcher(what == null || what.startsWith("/") ? "" : what);
      if (object.matches()) {
        tellObject(asked, key(asked.routing().getFileSystem(), object), bars);
      } else {
        InodeReads reads = new InodeReads(asked);
        InodeReport report =
            new InodeReport(reads, named(reads, mounted, bars::showTask), piecesMax);
        bars.clear();
        if (json) {
          Json.print(report.described());
        } else {
          report.print();
        }
      }
    }
    return 0;
  }

  /**
   * Resolves the inode and its paths. Searches the directory tree only when that is unavoidable.
   */
  private NamedInode named(InodeReads reads, @Nullable Mounted mounted, WorkProgress progress)
      throws IOException {
    boolean isNumber = what != null && INODE.matcher(what).matches();
    Inode inode = isNumber ? numbered(reads, String.valueOf(what)) : find(reads, what);
    boolean isDirectory = inode.getType() == FileType.DIRECTORY;
    InodePaths paths = new InodePaths(reads, progress);
    if (!isNumber && mounted == null && (isDirectory || inode.getNlink() == 1)) {
      return new NamedInode(inode, List.of(shown(what)));
    }
    if (mounted != null
        && !isDirectory
        && inode.getNlink() == 1
        && !mounted.path().equals(mounted.mount().point())) {
      InodeId parent = mounted.inode(Objects.requireNonNull(mounted.path().getParent()));
      return new NamedInode(
          inode,
          List.of(
              paths.of(parent, ByteString.copyFrom(RawText.bytes(mounted.path().getFileName())))));
    }
    return new NamedInode(inode, paths.of(List.of(inode)).getOrDefault(inode.getId(), List.of()));
  }

  private Inode numbered(InodeReads reads, String digits) throws IOException {
    BigInteger number = new BigInteger(digits);
    try {
      if (number.signum() > 0 && number.bitLength() < Long.SIZE) {
        return reads.inode(new InodeId(number.longValue()));
      }
    } catch (RefusedException e) {
      if (e.refusal() != Refusal.ENOENT) {
        throw e;
      }
    }
    throw new IOException(
        "'%s' has no inode %s: for a file with that name, use /%s"
            .formatted(first, digits, digits));
  }

  private static BlockKey key(FileSystem fileSystem, Matcher typed) throws IOException {
    if (typed.group(1) != null && !typed.group(1).equals(fileSystem.getUuid())) {
      throw new IOException(
          ("that object does not belong to '%s', whose keys start with %s: 'curvefs fs list"
                  + " --json' shows each file system's UUID")
              .formatted(fileSystem.getName(), fileSystem.getUuid()));
    }
    return new BlockKey(
        fileSystem.getUuid(),
        Long.parseLong(typed.group(2), 16),
        Integer.parseInt(typed.group(3)),
        Integer.parseInt(typed.group(4)));
  }

  private void tellObject(AskedFileSystem asked, BlockKey key, LiveProgress bars)
      throws IOException {
    InodeReads reads = new InodeReads(asked);
    ObjectOwners owners;
    try (ObjectStore store = asked.bucket("give a path or an inode")) {
      owners = ObjectOwners.of(reads, store, key, bars::showTask);
    }
    List<NamedInode> files = NamedInode.all(reads, owners.files().keySet(), bars::showTask);
    Optional<Session> writer =
        asked.sessions().stream()
            .filter(session -> session.getId() == key.sliceId() >>> Integer.SIZE)
            .findAny();
    bars.clear();
    if (json) {
      Json.print(described(reads.fileSystem(), key, owners, files, writer.orElse(null)));
      return;
    }
    ListPage.Item stored = owners.stored();
    InodeReport.line("object", ObjectKeys.block(key));
    InodeReport.line(
        "bucket",
        FileSystemStatuses.bucket(reads.fileSystem())
            + (stored == null
                ? ": MISSING from the bucket"
                : ": %d bytes, written %s".formatted(stored.bytes(), stored.modified())));
    writer.ifPresent(session -> InodeReport.line("written by", Printable.of(writer(session))));
    for (NamedInode file : files) {
      List<ObjectPiece> pieces = owners.files().getOrDefault(file.id(), List.of());
      InodeReport.line(
          "file",
          "%s, inode %d: %s"
              .formatted(
                  file,
                  file.id(),
                  pieces.isEmpty()
                      ? "hidden by later writes"
                      : "%d bytes at offset %d"
                          .formatted(
                              pieces.stream().mapToLong(ObjectPiece::length).sum(),
                              pieces.get(0).offset())));
    }
    if (files.isEmpty()) {
      String gc =
          stored == null ? "" : "; 'curvefs gc " + first + "' shows whether it can be deleted";
      InodeReport.line(
          "file", "none" + (owners.isQueued() ? "; the metaservers are about to delete it" : gc));
    }
  }

  private static String writer(Session session) {
    return session.getHost() + ":" + session.getMountPoint();
  }

  private static JsonObject described(
      FileSystem fileSystem,
      BlockKey key,
      ObjectOwners owners,
      List<NamedInode> files,
      @Nullable Session writer) {
    JsonObject described =
        new JsonObject()
            .with("file_system", fileSystem.getName())
            .with("object", ObjectKeys.block(key))
            .with("bucket", FileSystemStatuses.bucket(fileSystem));
    ListPage.Item stored = owners.stored();
    described.put("stored", stored != null);
    if (stored != null) {
      described.with("size_bytes", stored.bytes()).put("modified", stored.modified().toString());
    }
    if (writer != null) {
      described.put("written_by", writer(writer));
    }
    return described
        .with("queued", owners.isQueued())
        .with(
            "files",
            files.stream()
                .map(
                    file ->
                        file.described()
                            .with(
                                "pieces",
                                described(owners.files().getOrDefault(file.id(), List.of()))))
                .toList());
  }

  private static List<JsonObject> described(List<ObjectPiece> pieces) {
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
