package io.curvefs.cli.copy;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.protobuf.ByteString;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.io.InputStream;
import java.time.DateTimeException;
import java.util.Arrays;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArraySet;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveSparseEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveStructSparse;
import org.apache.commons.compress.archivers.tar.TarConstants;
import org.apache.commons.compress.archivers.tar.TarUtils;
import org.apache.commons.compress.archivers.zip.ZipEncoding;
import org.apache.commons.compress.archivers.zip.ZipEncodingHelper;
import org.jspecify.annotations.Nullable;

/**
 * Reads a tar archive in the v7, ustar, GNU or pax format, or several that are concatenated.
 * Commons Compress decodes the headers. This class steps from one to the next, because that
 * library's stream loses pax names that are not UTF-8, rejects pax sparse files of 2 GiB or more,
 * and accepts bad checksums and an archive that is cut off between entries.
 */
final class TarSource implements CopySource {
  private static final int RECORD_BYTES = TarConstants.DEFAULT_RCDSIZE;
  private static final int EXTENSION_BYTES_MAX = 16 << 20;
  private static final int TYPE_OFFSET = 156;
  private static final int GNU_REAL_SIZE_OFFSET = 483;
  private static final long ID_MAX = 0xFFFF_FFFEL;
  private static final byte[] ZERO_RECORD = new byte[RECORD_BYTES];

  /** Maps each byte to one character, so that names keep their bytes. */
  private static final ZipEncoding RAW = ZipEncodingHelper.getZipEncoding(ISO_8859_1);

  private final InputStream in;
  private final byte[] scratch = new byte[64 << 10];
  private final Set<String> notes = new CopyOnWriteArraySet<>();
  private final AclTextParser aclParser = new AclTextParser();
  private PaxRecords global = new PaxRecords();

  /** The number of bytes read, after decompression. */
  private long position;

  /** The position at which the stored data of the current entry ends. */
  private long dataEnd;

  /** The remaining ranges of the current file: offsets and lengths in turn. */
  private Iterator<Long> ranges = Collections.emptyIterator();

  private long rangeOffset;
  private long rangeLeft;

  TarSource(InputStream archive) throws IOException {
    this.in = ArchiveDecompressor.open(archive);
    try {
      byte[] first = ArchiveDecompressor.peek(in, RECORD_BYTES);
      if (first.length == 0) {
        throw new IOException("the archive is empty");
      }
      if (!isHeader(first) && !Arrays.equals(first, ZERO_RECORD)) {
        throw notAnArchive();
      }
    } catch (IOException e) {
      in.close();
      throw e;
    }
  }

  static boolean isHeader(byte[] record) {
    try {
      return record.length == RECORD_BYTES && TarUtils.verifyCheckSum(record);
    } catch (IllegalArgumentException e) {
      return false;
    }
  }

  @Override
  public @Nullable CopyEntry next() throws IOException {
    ranges = Collections.emptyIterator();
    rangeLeft = 0;
    PaxRecords gnu = new PaxRecords();
    PaxRecords pax = new PaxRecords();
    for (boolean isExtended = false; ; ) {
      skipTo(dataEnd + Math.floorMod(-dataEnd, RECORD_BYTES));
      long start = position;
      if (!isExtended && ArchiveDecompressor.peek(in, 1).length == 0) {
        throw new IOException(
            "the archive has no end marker: it is truncated, or its writer did not close it."
                + " All its entries were read; if any are missing, copy the complete archive");
      }
      byte[] record = readHeader();
      try {
        if (Arrays.equals(record, ZERO_RECORD) && !isExtended) {
          if (!skipToNextArchive()) {
            return null;
          }
          continue;
        }
        if (!isHeader(record)) {
          throw corrupt(start, "a header has a wrong checksum");
        }
        TarArchiveEntry header = decode(record, gnu);
        dataEnd = Math.addExact(position, header.getSize());
        switch (header.getLinkFlag()) {
          case 'x', 'X' -> pax.parse(readExtension());
          case 'g' -> global.parse(readExtension());
          case 'L' -> gnu.put("path", readLongName());
          case 'K' -> gnu.put("linkpath", readLongName());
          case 'V' -> {} // a volume label
          default -> {
            pax.inherit(gnu);
            pax.inherit(global);
            return entry(header, pax);
          }
        }
        isExtended = header.getLinkFlag() != 'g' && header.getLinkFlag() != 'V';
      } catch (IllegalArgumentException | ArithmeticException | DateTimeException e) {
        throw corrupt(start, String.valueOf(e.getMessage()));
      }
    }
  }

  private static TarArchiveEntry decode(byte[] record, PaxRecords gnu) {
    if (record[TYPE_OFFSET] == 'S') { // the library cannot read a real size of 8 GiB or more
      int length = TarConstants.REALSIZELEN_GNU;
      long size = TarUtils.parseOctalOrBinary(record, GNU_REAL_SIZE_OFFSET, length);
      gnu.put("GNU.sparse.size", Long.toString(size));
      Arrays.fill(record, GNU_REAL_SIZE_OFFSET, GNU_REAL_SIZE_OFFSET + length, (byte) 0);
    }
    try {
      return new TarArchiveEntry(record, RAW);
    } catch (IOException e) {
      throw new IllegalArgumentException("a header has an invalid field", e);
    }
  }

  private CopyEntry entry(TarArchiveEntry header, PaxRecords pax) throws IOException {
    String path = pax.text("GNU.sparse.name", pax.text("path", header.getName()));
    String link = pax.text("linkpath", header.getLinkName());
    ByteString target = bytes(link);
    long stored = pax.number("size", header.getSize());
    CopyEntry.Builder entry = CopyEntry.newBuilder().setPath(relative(path));
    Inode.Builder inode = entry.getInodeBuilder();
    setAttributes(inode, header, pax);
    dataEnd = Math.addExact(position, stored);
    switch (header.getLinkFlag()) {
      case 0, '0', '7', 'S' -> {
        if (path.endsWith("/")) { // how v7 marks a directory
          inode.setType(FileType.DIRECTORY);
        } else {
          beginFile(entry, header, pax);
        }
      }
      case '1' -> {
        entry.setHardLink(relative(link));
        dataEnd = position + pax.number("size", 0); // old tars record a size but store no data
      }
      case '2' ->
          inode
              .setType(FileType.SYMLINK)
              .setMode(0777)
              .setSymlinkTarget(target)
              .setLength(target.size());
      case '3' -> inode.setType(FileType.CHARACTER_DEVICE).setRdev(device(header, pax));
      case '4' -> inode.setType(FileType.BLOCK_DEVICE).setRdev(device(header, pax));
      case '5' -> {
        inode.setType(FileType.DIRECTORY);
        dataEnd = position;
      }
      case 'D' -> inode.setType(FileType.DIRECTORY); // of an incremental archive
      case '6' -> inode.setType(FileType.FIFO);
      default ->
          entry.setProblem(
              "entries of tar type '%c' are not supported: extract it with tar"
                  .formatted((char) (header.getLinkFlag() & 0xFF)));
    }
    if (pax.has("SCHILY.realsize") && !entry.getSparse() && !entry.hasHardLink()) {
      entry.setProblem("sparse files in the format of star are not supported: extract it with tar");
    }
    return new PaxXattrs(pax, aclParser).addTo(entry.build());
  }

  private ByteString relative(String path) {
    if (!path.startsWith("/")) {
      return bytes(path);
    }
    notes.add("removed the leading '/' from member names");
    return bytes(path.replaceFirst("^/+", ""));
  }

  @Override
  public List<String> notes() {
    return List.copyOf(notes);
  }

  /** Cuts off a path just above the maximum length, so that it is still rejected. */
  private static ByteString bytes(String path) {
    int length = Math.min(path.length(), CopyRules.PATH_BYTES_MAX + 1);
    return ByteString.copyFrom(path.substring(0, length), ISO_8859_1);
  }

  private static void setAttributes(Inode.Builder inode, TarArchiveEntry header, PaxRecords pax) {
    long seconds = header.getLastModifiedTime().toInstant().getEpochSecond();
    Timestamp mtime =
        Objects.requireNonNullElse(
            pax.time("mtime"), Timestamp.newBuilder().setSeconds(seconds).build());
    inode
        .setMode(header.getMode() & 07777)
        .setUid(id(pax.number("uid", header.getLongUserId())))
        .setGid(id(pax.number("gid", header.getLongGroupId())))
        .setMtime(mtime)
        .setAtime(Objects.requireNonNullElse(pax.time("atime"), mtime));
  }

  /** Maps an id that Linux does not have to nobody, as Linux does. */
  private static int id(long id) {
    return id < 0 || id > ID_MAX ? 65534 : (int) id;
  }

  /** Encodes a device number as the kernel's new_encode_dev does. */
  private static int device(TarArchiveEntry header, PaxRecords pax) {
    long major = pax.number("SCHILY.devmajor", header.getDevMajor());
    long minor = pax.number("SCHILY.devminor", header.getDevMinor());
    return (int) ((minor & 0xFF) | ((major & 0xFFF) << 8) | ((minor & ~0xFF) << 12));
  }

  private void beginFile(CopyEntry.Builder entry, TarArchiveEntry header, PaxRecords pax)
      throws IOException {
    boolean isSparse = pax.has("GNU.sparse.size") || pax.has("GNU.sparse.realsize");
    if (header.isOldGNUSparse()) {
      readGnuSparseMap(header, pax);
    } else if (pax.number("GNU.sparse.major", 0) > 0) {
      for (long left = 2 * readLine(); left > 0; left--) {
        pax.addToSparseMap(readLine());
      }
      skipTo(position + Math.floorMod(-position, RECORD_BYTES));
    }
    long stored = dataEnd - position;
    long length = pax.number("GNU.sparse.realsize", pax.number("GNU.sparse.size", stored));
    List<Long> map = isSparse ? pax.sparseMap() : List.of(0L, stored);
    requireValidMap(map, length, stored);
    ranges = map.iterator();
    entry.setSparse(stored < length).getInodeBuilder().setType(FileType.REGULAR).setLength(length);
  }

  private void readGnuSparseMap(TarArchiveEntry header, PaxRecords pax) throws IOException {
    List<TarArchiveStructSparse> part = header.getSparseHeaders();
    if (part == null) {
      throw new IllegalArgumentException("a sparse file has no GNU header");
    }
    for (boolean hasMore = header.isExtended(); ; ) {
      for (TarArchiveStructSparse range : part) {
        if (range.getNumbytes() > 0) {
          pax.addToSparseMap(range.getOffset());
          pax.addToSparseMap(range.getNumbytes());
        }
      }
      if (!hasMore) {
        return;
      }
      TarArchiveSparseEntry extension = new TarArchiveSparseEntry(readHeader());
      dataEnd += RECORD_BYTES; // not included in the size
      part = extension.getSparseHeaders();
      hasMore = extension.isExtended();
    }
  }

  private static void requireValidMap(List<Long> map, long length, long stored) {
    boolean isValid = map.size() % 2 == 0;
    long end = 0;
    long total = 0;
    for (int i = 0; isValid && i < map.size(); i += 2) {
      isValid = map.get(i) >= end && map.get(i + 1) >= 0;
      end = Math.addExact(map.get(i), map.get(i + 1));
      total += map.get(i + 1);
    }
    if (!isValid || end > length || total != stored) {
      throw new IllegalArgumentException("the map of a sparse file does not match its data");
    }
  }

  /** Reads one number of the map that precedes the data in GNU's sparse format 1.0. */
  private long readLine() throws IOException {
    StringBuilder line = new StringBuilder();
    for (readFully(scratch, 1); scratch[0] != '\n' && line.length() < 20; readFully(scratch, 1)) {
      line.append((char) scratch[0]);
    }
    return PaxRecords.parseNumber(line.toString());
  }

  @Override
  public @Nullable Segment read(byte[] buffer) throws IOException {
    while (rangeLeft == 0) {
      if (!ranges.hasNext()) {
        return null;
      }
      rangeOffset = ranges.next();
      rangeLeft = ranges.next();
    }
    Segment segment = new Segment(rangeOffset, (int) Math.min(buffer.length, rangeLeft));
    readFully(buffer, segment.length());
    rangeOffset += segment.length();
    rangeLeft -= segment.length();
    return segment;
  }

  private byte[] readHeader() throws IOException {
    byte[] record = new byte[RECORD_BYTES];
    readFully(record, RECORD_BYTES);
    return record;
  }

  private byte[] readExtension() throws IOException {
    if (dataEnd - position > EXTENSION_BYTES_MAX) {
      throw new IllegalArgumentException("an extended header is larger than 16 MiB");
    }
    byte[] bytes = new byte[(int) (dataEnd - position)];
    readFully(bytes, bytes.length);
    return bytes;
  }

  private String readLongName() throws IOException {
    String name = new String(readExtension(), ISO_8859_1);
    int end = name.indexOf(0);
    return end < 0 ? name : name.substring(0, end);
  }

  private void readFully(byte[] into, int length) throws IOException {
    int count = in.readNBytes(into, 0, length);
    position += count;
    if (count < length) {
      throw truncated();
    }
  }

  private void skipTo(long end) throws IOException {
    while (position < end) {
      readFully(scratch, (int) Math.min(scratch.length, end - position));
    }
  }

  /**
   * Skips the zeros that end an archive, and returns whether another follows. Reading to the end
   * also verifies the checksum of compressed data.
   */
  private boolean skipToNextArchive() throws IOException {
    long end = position - RECORD_BYTES;
    position += ArchiveDecompressor.skipZeros(in);
    byte[] next = ArchiveDecompressor.peek(in, RECORD_BYTES);
    if (next.length == 0) {
      return false;
    }
    if (position - end < 2 * RECORD_BYTES) { // an end marker has two records
      throw end == 0 ? notAnArchive() : corrupt(end, "a header is overwritten with zeros");
    }
    if (position % RECORD_BYTES != 0 || !isHeader(next)) {
      throw end == 0
          ? notAnArchive()
          : new IOException(
              ("other data follows the end marker at byte %d. All entries before it were read;"
                      + " if any are missing, copy an intact archive, or concatenated ones separately")
                  .formatted(end));
    }
    notes.add("entries follow an end marker: read them as a concatenated archive, like 'tar -i'");
    global = new PaxRecords();
    dataEnd = position;
    return true;
  }

  private static IOException notAnArchive() {
    return new IOException(
        "not a tar archive: SRC must be a directory or a tar archive; copy a single file with cp,"
            + " unpack another kind of archive first, or pipe its decompressor into 'curvefs copy - DST'");
  }

  private IOException truncated() {
    return new IOException(
        "the archive is truncated after %d bytes: copy the complete archive to resume"
            .formatted(position));
  }

  private static IOException corrupt(long position, String reason) {
    return new IOException(
        "the archive is corrupt at byte %d (%s): copy an intact archive with --overwrite"
            .formatted(position, reason));
  }

  @Override
  public void close() throws IOException {
    in.close();
  }
}
