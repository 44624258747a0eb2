package io.curvefs.cli.inspect;

import io.curvefs.admin.inspect.FileObjectRange;
import io.curvefs.admin.inspect.InodeWithPaths;
import io.curvefs.admin.inspect.SourceObjectDescription;
import io.curvefs.admin.support.JsonObject;
import io.curvefs.cli.support.FileSystemStatusReport;
import io.curvefs.cli.terminal.TextTable;
import io.curvefs.client.inspect.SourceObjectRange;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeFacts;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.PendingWrites;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeUri;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Function;

/**
 * The output of {@code info} for an inode: its attributes and the locations of its metadata and
 * data.
 */
final class InodeReport {
  private static final int VOLUME_SHIFT = 48;

  private FileSystem fileSystem = FileSystem.getDefaultInstance();
  private Inode inode = Inode.getDefaultInstance();

  /** The first result, which describes the inode. */
  private InodeFacts facts = InodeFacts.getDefaultInstance();

  private final Function<Inode, InodeWithPaths> naming;

  private final int piecesMax;
  private final List<ExtentLocation> pieces = new ArrayList<>();
  private long pieceCount;
  private long objects;
  private long storedBytes;
  private boolean shared;

  /** The bytes of the file that are read from each imported object, in file order. */
  private final Map<ImportedObject, Long> importedBytes = new LinkedHashMap<>();

  /**
   * A contiguous range of the file.
   *
   * @param place an object key, the URL of an imported object, or a volume URI
   * @param placeOffset the offset of the range in that object or volume
   */
  private record ExtentLocation(long offset, long length, String place, long placeOffset) {}

  /** Begins a report that lists at most {@code piecesMax} extents. */
  InodeReport(Function<Inode, InodeWithPaths> naming, int piecesMax) {
    this.naming = naming;
    this.piecesMax = piecesMax;
  }

  /** Adds the next result of an {@link InodeInfoJob}. */
  void receive(InodeFacts result) {
    if (result.hasInode()) {
      facts = result;
      inode = result.getInode();
    }
    fileSystem = fileSystem.toBuilder().mergeFrom(result.getFileSystem()).build();
    result.getChunksList().forEach(this::add);
  }

  private boolean isOnVolumes() {
    return fileSystem.hasVolumeStorage();
  }

  private void add(IndexedChunk indexed) {
    Chunk chunk = indexed.getChunk();
    shared |= chunk.getShared();
    ReferencedObjectSet.of(chunk.getExtentsList())
        .forEach(
            (slice, block, length) -> {
              objects++;
              storedBytes += length;
            });
    List<ExtentLocation> inObjects = new ArrayList<>();
    for (SourceObjectRange piece : SourceObjectRange.of(indexed.getIndex(), chunk)) {
      importedBytes.merge(piece.object(), (long) piece.length(), Long::sum);
      inObjects.add(
          new ExtentLocation(
              piece.offset(),
              piece.length(),
              describe(piece.object()).url(),
              piece.objectOffset()));
    }
    for (FileObjectRange piece :
        FileObjectRange.of(fileSystem.getUuid(), indexed.getIndex(), chunk)) {
      inObjects.add(
          new ExtentLocation(
              piece.offset(),
              piece.length(),
              ObjectKeys.block(piece.object()),
              piece.objectOffset()));
    }
    inObjects.sort(Comparator.comparingLong(ExtentLocation::offset));
    inObjects.forEach(this::add);
    for (BlockExtent blocks : chunk.getBlocksList()) {
      long block = blocks.getAddress() & ((1L << VOLUME_SHIFT) - 1);
      add(
          new ExtentLocation(
              (long) indexed.getIndex() * ChunkLayout.CHUNK_BYTES
                  + (long) blocks.getChunkBlock() * VolumeLayout.BLOCK_BYTES,
              (long) blocks.getCount() * VolumeLayout.BLOCK_BYTES,
              volume(blocks.getAddress() >>> VOLUME_SHIFT),
              VolumeLayout.HEADER_BYTES + block * VolumeLayout.BLOCK_BYTES));
    }
  }

  private void add(ExtentLocation piece) {
    if (pieceCount++ < piecesMax) {
      pieces.add(piece);
    }
  }

  private SourceObjectDescription describe(ImportedObject object) {
    return SourceObjectDescription.of(fileSystem, object);
  }

  private long importedBytes() {
    return importedBytes.values().stream().mapToLong(bytes -> bytes).sum();
  }

  /** Returns what has happened to a file since {@code curvefs import} created it. */
  private String importState() {
    ImportRecord record = inode.getExtras().getImported();
    if (record.getModified()) {
      return "modified";
    }
    return record.getMaterialized() ? "materialized" : "unchanged";
  }

  private String volume(long number) {
    return fileSystem.getVolumeStorage().getVolumesList().stream()
        .filter(volume -> volume.getNumber() == number)
        .map(volume -> VolumeUri.redacted(volume.getUri()))
        .findAny()
        .orElse("volume " + number);
  }

  private String type() {
    return inode.getType().name().toLowerCase(Locale.ROOT);
  }

  private String target() {
    return FileNameCodec.of(inode.getSymlinkTarget());
  }

  private String poolSet() {
    return inode.getPoolSet().isEmpty()
        ? fileSystem.getVolumeStorage().getPoolSet()
        : inode.getPoolSet();
  }

  /** Clamps the time, because programs can set values outside the range of {@code Instant}. */
  private static String time(Timestamp time) {
    long seconds =
        Math.max(
            Instant.MIN.getEpochSecond(),
            Math.min(Instant.MAX.getEpochSecond(), time.getSeconds()));
    return Instant.ofEpochSecond(seconds, Math.floorMod(time.getNanos(), 1_000_000_000)).toString();
  }

  private List<String> pendingMounts() {
    return inode.getPendingList().stream().map(PendingWrites::location).toList();
  }

  JsonObject toJson() {
    JsonObject described = new JsonObject().with("file_system", fileSystem.getName());
    described.putAll(naming.apply(inode).toJson());
    boolean isReadable = facts.getReadable();
    boolean isRegular = isReadable && inode.getType() == FileType.REGULAR;
    String place = isOnVolumes() ? "volume" : "object";
    return described
        .with("type", type())
        .with("size_bytes", PendingWrites.visibleLength(inode))
        .withIf(inode.getPendingCount() > 0, "not_uploaded_from", pendingMounts())
        .with("allocated_bytes", inode.getAllocated())
        .with("mode", "%04o".formatted(inode.getMode()))
        .with("uid", Integer.toUnsignedLong(inode.getUid()))
        .with("gid", Integer.toUnsignedLong(inode.getGid()))
        .with("links", inode.getNlink())
        .with("accessed", time(inode.getAtime()))
        .with("modified", time(inode.getMtime()))
        .with("changed", time(inode.getCtime()))
        .withIf(isReadable && inode.getType() == FileType.DIRECTORY, "entries", inode.getEntries())
        .withIf(inode.getType() == FileType.SYMLINK, "target", target())
        .with("partition", new InodeId(inode.getId()).partition())
        .with("raft_group", facts.getGroup())
        .with("metaservers", facts.getMetaserversList())
        .withIf(isOnVolumes(), "pool_set", poolSet())
        .withIf(!isReadable, "readable", false)
        .withIf(isReadable && !isOnVolumes(), "bucket", FileSystemStatusReport.bucket(fileSystem))
        .withIf(isRegular && !isOnVolumes(), "objects", objects)
        .withIf(isRegular && !isOnVolumes(), "stored_bytes", storedBytes)
        .withIf(isRegular && !isOnVolumes(), "shared", shared)
        .withIf(isRegular && !isOnVolumes(), "imported_bytes", importedBytes())
        .withIf(inode.getExtras().hasImported(), "import_state", importState())
        .withIf(
            !importedBytes.isEmpty(),
            "source_objects",
            importedBytes.keySet().stream().map(object -> describe(object).toJson()).toList())
        .withIf(isRegular, "piece_count", pieceCount)
        .withIf(
            isRegular,
            "pieces",
            pieces.stream()
                .map(
                    piece ->
                        new JsonObject()
                            .with("offset_bytes", piece.offset)
                            .with("length_bytes", piece.length)
                            .with(place, piece.place)
                            .with(place + "_offset_bytes", piece.placeOffset))
                .toList());
  }

  static void printLine(String label, Object text) {
    System.out.printf("%-12s %s%n", label, text);
  }

  void print() {
    boolean isReadable = facts.getReadable();
    printLine("path", naming.apply(inode));
    printLine("inode", "%d of '%s'".formatted(inode.getId(), fileSystem.getName()));
    printLine(
        "type",
        type().replace('_', ' ')
            + (inode.getType() == FileType.SYMLINK
                ? " to " + TerminalEscaper.escape(target())
                : ""));
    if (inode.getType() == FileType.DIRECTORY) {
      printLine(
          "entries",
          isReadable ? inode.getEntries() : "not shown: no permission to list the directory");
    } else {
      printLine(
          "size",
          "%s (%d bytes), %s allocated"
              .formatted(
                  ByteSize.text((double) PendingWrites.visibleLength(inode)),
                  PendingWrites.visibleLength(inode),
                  ByteSize.text((double) inode.getAllocated())));
    }
    if (inode.getPendingCount() > 0) {
      printLine(
          "pending",
          TerminalEscaper.escape(
              "not uploaded yet from "
                  + String.join(", ", pendingMounts())
                  + "; see 'curvefs writeback status'"));
    }
    printLine(
        "access",
        "mode %04o, uid %d, gid %d, links %d"
            .formatted(
                inode.getMode(),
                Integer.toUnsignedLong(inode.getUid()),
                Integer.toUnsignedLong(inode.getGid()),
                inode.getNlink()));
    printLine("modified", time(inode.getMtime()));
    printLine("changed", time(inode.getCtime()));
    printLine(
        "metadata",
        "partition %d, raft group %d, on %s"
            .formatted(
                new InodeId(inode.getId()).partition(),
                facts.getGroup(),
                String.join(", ", facts.getMetaserversList())));
    if (isOnVolumes()) {
      printLine("pool set", poolSet());
    } else if (inode.getType() == FileType.REGULAR && !isReadable) {
      printLine("extents", "not shown: no permission to read the file");
    } else if (inode.getType() == FileType.REGULAR) {
      printLine(
          "objects",
          "%d, of %s, in %s%s"
              .formatted(
                  objects,
                  ByteSize.text((double) storedBytes),
                  FileSystemStatusReport.bucket(fileSystem),
                  shared ? "; clones may share them" : ""));
    }
    importedBytes.forEach(
        (object, bytes) ->
            printLine("imported", ByteSize.text((double) bytes) + " in " + describe(object)));
    if (inode.getExtras().hasImported()) {
      printLine("since import", importState());
    }
    printPieces();
  }

  private void printPieces() {
    if (!pieces.isEmpty()) {
      TextTable table =
          new TextTable("OFFSET", "LENGTH", "AT", isOnVolumes() ? "OF VOLUME" : "OF OBJECT");
      pieces.forEach(
          piece ->
              table.row(
                  piece.offset,
                  piece.length,
                  piece.placeOffset,
                  TerminalEscaper.escape(piece.place)));
      System.out.print("\n" + table);
    }
    if (pieceCount > pieces.size()) {
      System.out.printf(
          "%d more extents: --pieces %d shows all%n", pieceCount - pieces.size(), pieceCount);
    }
  }
}
