package io.curvefs.client.meta.cache;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.InvalidProtocolBufferException;
import io.curvefs.client.meta.table.RecordReader;
import io.curvefs.client.meta.table.RecordWriter;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.ImportedContent;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.slice.ImportedFiles;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Encodes the first chunks of a file for a {@link CachedInode}. They are stored as their protobuf
 * message, except those of an unmodified imported file, whose message would double the file's size
 * in the cache. Such a file is stored as one description of its object, with the key's directory
 * replaced by a number and a hexadecimal ETag in binary. Thread-safe.
 */
final class FirstChunksCodec {
  /** Starts an imported file. No protobuf message starts with this byte. */
  private static final int IMPORTED = 0;

  /** The number that precedes a directory that is stored in the record itself. */
  private static final int NOT_NUMBERED = 0;

  /** The memory of a numbered directory besides its characters. */
  private static final int DIRECTORY_BYTES = 160;

  private static final int NUMBERED_BYTES_PER_FILE = 8;
  private static final int NUMBERED_BYTES_MIN = 64 << 10;

  /** A source, and the part of a key up to its last slash. */
  private record KeyDirectory(int source, String path) {}

  /** Numbers are never released, because any record may still use them. */
  private final Map<KeyDirectory, Integer> numbers = new ConcurrentHashMap<>();

  private final Map<Integer, KeyDirectory> directories = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private long bytesLeft;

  /**
   * @param files the capacity of the cache, which limits the memory for numbered directories
   */
  FirstChunksCodec(int files) {
    this.bytesLeft = Math.max(NUMBERED_BYTES_MIN, (long) files * NUMBERED_BYTES_PER_FILE);
  }

  /** Encodes everything but the inode. Never empty, because at least one chunk is known. */
  byte[] encode(FileChunks first) {
    FileChunks chunks = first.hasInode() ? first.toBuilder().clearInode().build() : first;
    ImportedContent content = unmodifiedImport(chunks);
    if (content == null) {
      return chunks.toByteArray();
    }
    RecordWriter out =
        new RecordWriter()
            .unsigned(IMPORTED)
            .unsigned(chunks.getChunksKnown())
            .unsigned(2L * chunks.getChunksCount() + (isShared(chunks) ? 1 : 0))
            .unsigned(content.getFirstSlice())
            .unsigned(content.getObject().getSize());
    writeKey(out, content.getObject());
    writeTag(out, content.getObject().getEtag());
    if (!content.getObject().getVersionId().isEmpty()) {
      writeTag(out, content.getObject().getVersionId());
    }
    return out.toBytes();
  }

  FileChunks decode(byte[] encoded) {
    if (encoded[0] != IMPORTED) {
      try {
        return FileChunks.parseFrom(encoded);
      } catch (InvalidProtocolBufferException e) {
        throw new IllegalStateException("written by this process", e);
      }
    }
    RecordReader in = new RecordReader(encoded);
    in.unsigned();
    int known = (int) in.unsigned();
    int countAndShared = (int) in.unsigned();
    ImportedContent.Builder content = ImportedContent.newBuilder().setFirstSlice(in.unsigned());
    ImportedObject.Builder object = ImportedObject.newBuilder().setSize(in.unsigned());
    readKey(in, object);
    object.setEtag(readTag(in));
    if (in.hasMore()) {
      object.setVersionId(readTag(in));
    }
    return chunksOf(
        content.setObject(object).build(), countAndShared / 2, countAndShared % 2 == 1, known);
  }

  /** Returns the import from which exactly these chunks can be rebuilt, or null. */
  private static @Nullable ImportedContent unmodifiedImport(FileChunks chunks) {
    if (chunks.getChunksCount() == 0 || chunks.getChunks(0).getChunk().getExtentsCount() != 1) {
      return null;
    }
    Extent extent = chunks.getChunks(0).getChunk().getExtents(0);
    ImportedObject object = extent.getImported();
    if (!extent.hasImported()
        || object.getOffset() != 0
        || !object.getUnknownFields().asMap().isEmpty()) {
      return null;
    }
    ImportedContent content =
        ImportedContent.newBuilder().setObject(object).setFirstSlice(extent.getSlice()).build();
    FileChunks rebuilt =
        chunksOf(content, chunks.getChunksCount(), isShared(chunks), chunks.getChunksKnown());
    return rebuilt.equals(chunks) ? content : null;
  }

  private static boolean isShared(FileChunks chunks) {
    return chunks.getChunks(0).getChunk().getShared();
  }

  private static FileChunks chunksOf(
      ImportedContent content, int count, boolean shared, int known) {
    FileChunks.Builder chunks = FileChunks.newBuilder().setChunksKnown(known);
    for (int index = 0; index < count; index++) {
      Chunk chunk = ImportedFiles.chunk(content, index);
      chunks.addChunks(
          IndexedChunk.newBuilder()
              .setIndex(index)
              .setChunk(shared ? chunk.toBuilder().setShared(true).build() : chunk));
    }
    return chunks.build();
  }

  private void writeKey(RecordWriter out, ImportedObject object) {
    String key = object.getKey();
    int nameStart = key.lastIndexOf('/') + 1;
    KeyDirectory directory = new KeyDirectory(object.getSource(), key.substring(0, nameStart));
    Integer known = numbers.get(directory);
    int number = known != null ? known : assignNumber(directory);
    out.unsigned(number);
    if (number == NOT_NUMBERED) {
      out.signed(directory.source).bytes(utf8(directory.path));
    }
    out.bytes(utf8(key.substring(nameStart)));
  }

  private void readKey(RecordReader in, ImportedObject.Builder object) {
    int number = (int) in.unsigned();
    KeyDirectory directory =
        number == NOT_NUMBERED
            ? new KeyDirectory((int) in.signed(), text(in.bytes()))
            : Objects.requireNonNull(directories.get(number));
    object.setSource(directory.source).setKey(directory.path + text(in.bytes()));
  }

  private synchronized int assignNumber(KeyDirectory directory) {
    Integer known = numbers.get(directory);
    if (known != null) {
      return known;
    }
    if (bytesLeft <= 0) {
      return NOT_NUMBERED;
    }
    bytesLeft -= DIRECTORY_BYTES + directory.path.length();
    Integer number = directories.size() + 1;
    directories.put(number, directory);
    numbers.put(directory, number);
    return number;
  }

  /** Writes leading pairs of hexadecimal digits in binary, and the rest, such as "-12", as text. */
  private static void writeTag(RecordWriter out, String tag) {
    int digits = 0;
    while (digits < tag.length() && "0123456789abcdef".indexOf(tag.charAt(digits)) >= 0) {
      digits++;
    }
    digits -= digits % 2;
    out.bytes(HexFormat.of().parseHex(tag, 0, digits)).bytes(utf8(tag.substring(digits)));
  }

  private static String readTag(RecordReader in) {
    return HexFormat.of().formatHex(in.bytes()) + text(in.bytes());
  }

  private static byte[] utf8(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  private static String text(byte[] utf8) {
    return new String(utf8, StandardCharsets.UTF_8);
  }
}
