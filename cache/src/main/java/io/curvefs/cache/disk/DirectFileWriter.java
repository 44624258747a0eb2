package io.curvefs.cache.disk;

import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.WRITE;

import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * Writes new files, at once or in parts. Large writes bypass the page cache ({@code O_DIRECT},
 * open(2)): copying a block there costs several times the CPU time of DMA, and displaces more
 * useful pages. Thread-safe.
 */
final class DirectFileWriter {
  /** A multiple of any device's required alignment. */
  private static final int ALIGNMENT = 4096;

  /** Below this size, a copy to the page cache costs less than waiting for the device. */
  private static final int DIRECT_BYTES_MIN = 1 << 20;

  /** Whether O_DIRECT works. Some file systems lack it, such as tmpfs on old kernels. */
  private volatile boolean direct = true;

  private final int pageBytes;

  DirectFileWriter() {
    this(NativeMemory.PAGE_BYTES);
  }

  DirectFileWriter(int pageBytes) {
    this.pageBytes = pageBytes;
  }

  /** Creates a file that only its owner can access, and opens it for writing. */
  static FileChannel create(Path file) throws IOException {
    return FileChannel.open(file, Set.of(CREATE_NEW, WRITE), LocalFiles.OWNER_ONLY_FILE);
  }

  static void createSparse(Path file, long length) throws IOException {
    try (FileChannel channel = create(file)) {
      channel.write(ByteBuffer.allocate(1), length - 1);
    }
  }

  /**
   * Writes into an existing file. Only whole pages of the kernel bypass the page cache, because a
   * concurrent write to the rest of a page could leave a stale copy of it there.
   *
   * @param content as for {@link #write}
   */
  void writeInto(Path file, long offset, List<ByteBuffer> content) throws IOException {
    long length = remaining(content);
    long aligned = length / pageBytes * pageBytes;
    if (direct && aligned >= DIRECT_BYTES_MIN && offset % pageBytes == 0 && areAligned(content)) {
      try {
        writeAt(file, Set.of(WRITE, LocalFiles.DIRECT), offset, between(content, 0, aligned));
        writeAt(file, Set.of(WRITE), offset + aligned, between(content, aligned, length));
        return;
      } catch (NoSuchFileException e) {
        throw e;
      } catch (IOException | UnsupportedOperationException e) {
        writeAt(file, Set.of(WRITE), offset, content); // throws if the device itself is failing
        direct = false;
        return;
      }
    }
    writeAt(file, Set.of(WRITE), offset, content);
  }

  private static void writeAt(Path file, Set<OpenOption> how, long offset, List<ByteBuffer> content)
      throws IOException {
    if (remaining(content) > 0) {
      try (FileChannel channel = FileChannel.open(file, how)) {
        channel.position(offset);
        writeAll(channel, content.stream().map(ByteBuffer::duplicate).toList());
      }
    }
  }

  /** Returns views of a byte range of the concatenated buffers. */
  private static List<ByteBuffer> between(List<ByteBuffer> content, long from, long to) {
    List<ByteBuffer> some = new ArrayList<>();
    long at = 0;
    for (ByteBuffer part : content) {
      int start = (int) Math.min(Math.max(0, from - at), part.remaining());
      int end = (int) Math.min(Math.max(0, to - at), part.remaining());
      some.add(part.slice(part.position() + start, end - start));
      at += part.remaining();
    }
    return some;
  }

  /**
   * Creates the file. After a failure, the caller must delete any partial file.
   *
   * @param content full pages of direct memory, except for the last
   */
  void write(Path file, List<ByteBuffer> content, ByteBuffer tail) throws IOException {
    long bytes = remaining(content);
    if (direct && bytes >= DIRECT_BYTES_MIN && areAligned(content)) {
      try {
        writeDirect(file, content, tail);
        return;
      } catch (NoSuchFileException e) {
        throw e; // the fallback could succeed only because another writer creates the directory
      } catch (IOException | UnsupportedOperationException e) {
        Files.deleteIfExists(file);
        writeThroughPageCache(file, content, tail); // throws if the device itself is failing
        direct = false;
        return;
      }
    }
    writeThroughPageCache(file, content, tail);
  }

  private static long remaining(List<ByteBuffer> buffers) {
    return buffers.stream().mapToLong(ByteBuffer::remaining).sum();
  }

  private static boolean areAligned(List<ByteBuffer> content) {
    return content.stream()
        .allMatch(part -> part.isDirect() && part.alignmentOffset(part.position(), ALIGNMENT) == 0);
  }

  private void writeThroughPageCache(Path file, List<ByteBuffer> content, ByteBuffer tail)
      throws IOException {
    List<ByteBuffer> all = new ArrayList<>(content);
    all.add(tail);
    try (FileChannel channel = create(file)) {
      writeAll(channel, all);
    }
  }

  /** Writes with O_DIRECT; the unaligned end is padded and the padding then truncated. */
  private void writeDirect(Path file, List<ByteBuffer> content, ByteBuffer tail)
      throws IOException {
    long length = remaining(content) + tail.remaining();
    ByteBuffer last = content.get(content.size() - 1);
    int aligned = last.remaining() / ALIGNMENT * ALIGNMENT;
    ByteBuffer rest = last.duplicate().position(last.position() + aligned);
    int endBytes = rest.remaining() + tail.remaining();
    int padded = (endBytes + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    ByteBuffer end = ByteBuffer.allocateDirect(padded + ALIGNMENT).alignedSlice(ALIGNMENT);
    end.limit(padded).put(rest).put(tail.duplicate()).clear().limit(padded);

    List<ByteBuffer> all = new ArrayList<>(content.subList(0, content.size() - 1));
    all.add(last.duplicate().limit(last.position() + aligned));
    all.add(end);
    try (FileChannel channel =
        FileChannel.open(
            file, Set.of(CREATE_NEW, WRITE, LocalFiles.DIRECT), LocalFiles.OWNER_ONLY_FILE)) {
      writeAll(channel, all);
      channel.truncate(length);
    }
  }

  private static void writeAll(FileChannel channel, List<ByteBuffer> buffers) throws IOException {
    ByteBuffer[] all = buffers.toArray(ByteBuffer[]::new);
    long left = remaining(buffers);
    while (left > 0) {
      left -= channel.write(all);
    }
  }
}
