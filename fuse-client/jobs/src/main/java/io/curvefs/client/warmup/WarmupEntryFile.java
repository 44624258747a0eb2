package io.curvefs.client.warmup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * An append-only file of entries, for lists too large for memory. A crash or a full disk may tear
 * the last entry, which then marks the end of the file. Not fsynced, because a resumed job rewrites
 * its files. Thread-safe.
 */
final class WarmupEntryFile implements AutoCloseable {
  private static final byte[] MAGIC = "CFSWARM1".getBytes(StandardCharsets.US_ASCII);

  /** Maximum length of a string in an entry; far more than any path that a kernel accepts. */
  private static final int TEXT_BYTES_MAX = 1 << 20;

  private final Path path;
  private final long bytesMax;
  private final OutputOpener opener;

  @GuardedBy("this")
  private @Nullable OutputStream out;

  @GuardedBy("this")
  private long size = MAGIC.length;

  @GuardedBy("this")
  private long dropped;

  /** Creates or truncates a file and opens it for writing. */
  @FunctionalInterface
  interface OutputOpener {
    OutputStream open(Path path) throws IOException;
  }

  /**
   * Creates an instance without opening the file.
   *
   * @param bytesMax the size limit; entries beyond it are only counted
   */
  WarmupEntryFile(Path path, long bytesMax) {
    this(path, bytesMax, Files::newOutputStream);
  }

  WarmupEntryFile(Path path, long bytesMax, OutputOpener opener) {
    this.path = path;
    this.bytesMax = bytesMax;
    this.opener = opener;
  }

  /** Truncates the file and opens it for appending. */
  synchronized void clear() throws IOException {
    close();
    size = MAGIC.length;
    dropped = 0;
    out = opener.open(path);
    out.write(MAGIC);
  }

  /**
   * Appends an entry.
   *
   * @throws IOException if it cannot be written; this entry and all later ones are then missing
   *     from the file and counted in {@link #dropped}
   */
  synchronized void append(WarmupEntry entry) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream data = new DataOutputStream(bytes);
    data.writeByte(entry.kind().code());
    data.writeLong(entry.inode());
    data.writeLong(entry.length());
    text(data, entry.path());
    text(data, entry.after());
    text(data, ByteString.copyFromUtf8(entry.reason()));
    if (size + bytes.size() > bytesMax) {
      dropped++;
      return;
    }
    if (out == null) {
      dropped++;
      throw new IOException(path + " is closed, or could not be written");
    }
    try {
      bytes.writeTo(out);
      size += bytes.size();
    } catch (IOException e) {
      dropped++;
      close(); // entries after a torn one would be unreadable
      throw e;
    }
  }

  private static void text(DataOutputStream data, ByteString text) throws IOException {
    data.writeInt(text.size());
    text.writeTo(data);
  }

  /** Returns the number of entries that did not fit or could not be written. */
  synchronized long droppedCount() {
    return dropped;
  }

  /** Renames the file; appending continues in a new, empty file. */
  synchronized void moveTo(Path other) throws IOException {
    close();
    Files.move(path, other, java.nio.file.StandardCopyOption.REPLACE_EXISTING);
    clear();
  }

  @Override
  public synchronized void close() throws IOException {
    OutputStream ending = out;
    out = null;
    if (ending != null) {
      ending.close();
    }
  }

  @FunctionalInterface
  interface EntryVisitor {
    void visit(WarmupEntry entry) throws IOException, InterruptedException;
  }

  /** Visits all entries of a file in order. A missing file is treated as empty. */
  static void forEach(Path path, EntryVisitor visitor) throws IOException, InterruptedException {
    try (InputStream in = new BufferedInputStream(Files.newInputStream(path), 1 << 16)) {
      in.skipNBytes(MAGIC.length);
      DataInputStream data = new DataInputStream(in);
      for (WarmupEntry entry = next(data); entry != null; entry = next(data)) {
        visitor.visit(entry);
      }
    } catch (NoSuchFileException | EOFException e) {
      // A missing file or a torn entry ends the iteration.
    }
  }

  /**
   * A page of entries.
   *
   * @param next the offset of the next page, or 0 if this is the last
   */
  record EntryPage(List<WarmupEntry> entries, long next) {}

  /**
   * Reads a page of entries.
   *
   * @param offset 0, or the {@code next} value of the previous page
   */
  static EntryPage page(Path path, long offset, int bytesMax) throws IOException {
    List<WarmupEntry> entries = new ArrayList<>();
    long at = Math.max(offset, MAGIC.length);
    try (InputStream in = new BufferedInputStream(Files.newInputStream(path), 1 << 16)) {
      in.skipNBytes(at);
      DataInputStream data = new DataInputStream(in);
      int taken = 0;
      for (WarmupEntry entry = next(data); entry != null; entry = next(data)) {
        int bytes = bytesOf(entry);
        if (taken > 0 && taken + bytes > bytesMax) {
          return new EntryPage(entries, at);
        }
        entries.add(entry);
        taken += bytes;
        at += bytes;
      }
    } catch (NoSuchFileException | EOFException e) {
      // A missing file or a torn entry ends the iteration.
    }
    return new EntryPage(entries, 0);
  }

  private static int bytesOf(WarmupEntry entry) {
    int reason = entry.reason().getBytes(StandardCharsets.UTF_8).length;
    int fixed = 1 + 2 * Long.BYTES + 3 * Integer.BYTES;
    return fixed + entry.path().size() + entry.after().size() + reason;
  }

  private static @Nullable WarmupEntry next(DataInputStream data) throws IOException {
    WarmupEntry.Kind kind = WarmupEntry.Kind.of(data.read());
    if (kind == null) {
      return null;
    }
    long inode = data.readLong();
    long length = data.readLong();
    ByteString path = text(data);
    ByteString after = text(data);
    return new WarmupEntry(kind, path, after, text(data).toStringUtf8(), inode, length);
  }

  private static ByteString text(DataInputStream data) throws IOException {
    int size = data.readInt();
    if (size < 0 || size > TEXT_BYTES_MAX) {
      throw new EOFException("torn");
    }
    byte[] bytes = new byte[size];
    data.readFully(bytes);
    return ByteString.copyFrom(bytes);
  }
}
