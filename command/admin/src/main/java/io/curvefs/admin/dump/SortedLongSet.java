package io.curvefs.admin.dump;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import io.curvefs.admin.sort.ExternalSort;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.admin.sort.SpillCodec;
import java.io.EOFException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * An immutable set of longs in ascending order. A large set is sorted and kept in unlinked
 * temporary files, with one value of each 4 KiB page in memory. Its file is released when the set
 * is garbage collected. An I/O error is an {@link UncheckedIOException}. Thread-safe.
 */
final class SortedLongSet {
  private static final int PAGE_VALUES = 512;

  /** The first value of each page, or all values if there is no file. */
  private final long[] index;

  private final @Nullable LongFile file;
  private final int size;

  /** The page that was read last. */
  private long[] page = {};

  private SortedLongSet(long[] index, @Nullable LongFile file, int size) {
    this.index = index;
    this.file = file;
    this.size = size;
  }

  int size() {
    return size;
  }

  /** Returns the position of a value, or a negative number if the set lacks it. */
  synchronized int indexOf(long value) {
    int at = Arrays.binarySearch(index, value);
    if (file == null || at == -1) {
      return at;
    }
    int number = at >= 0 ? at : -at - 2;
    int first = number * PAGE_VALUES;
    if (page.length == 0 || page[0] != index[number]) {
      page = file.read(first, Math.min(PAGE_VALUES, size - first));
    }
    int offset = Arrays.binarySearch(page, value);
    return offset < 0 ? -1 : first + offset;
  }

  /** Collects values in any order. Single use. Not thread-safe. */
  static final class Builder {
    private static final int VALUES_IN_MEMORY_MAX = 1 << 18;

    private final int valuesInMemoryMax;
    private final Path directory = SortSpace.ofHost().directory();
    private final ExternalSort<Long> sort;
    private long count;

    Builder() {
      this(VALUES_IN_MEMORY_MAX);
    }

    Builder(int valuesInMemoryMax) {
      this.valuesInMemoryMax = valuesInMemoryMax;
      SortSpace space = new SortSpace(directory, (long) valuesInMemoryMax * LongCodec.HEAP_BYTES);
      this.sort = new ExternalSort<>(space, Long::compare, new LongCodec());
    }

    void add(long value) {
      try {
        sort.add(value);
        count++;
      } catch (IOException e) {
        throw failure(directory, e);
      }
    }

    /** Returns the set of the values that were added at least so many times. */
    SortedLongSet build(int occurrencesMin) {
      try (sort) {
        Output output =
            new Output(count > valuesInMemoryMax ? new LongFile(directory) : null, occurrencesMin);
        sort.drain("sorting", (task, done, total) -> {}, output::add);
        return output.end();
      } catch (IOException e) {
        throw failure(directory, e);
      }
    }
  }

  private static final class LongCodec implements SpillCodec<Long> {
    static final int HEAP_BYTES = 32;

    @Override
    public void write(Long value, CodedOutputStream out) throws IOException {
      out.writeFixed64NoTag(value);
    }

    @Override
    public Long read(CodedInputStream in) throws IOException {
      return in.readFixed64();
    }

    @Override
    public int heapBytes(Long value) {
      return HEAP_BYTES;
    }
  }

  /** Builds the set from sorted values with duplicates. */
  private static final class Output {
    private final @Nullable LongFile file;
    private final int occurrencesMin;
    private final LongStream.Builder index = LongStream.builder();
    private final long[] page = new long[PAGE_VALUES];
    private int size;
    private long last;
    private long occurrences;

    Output(@Nullable LongFile file, int occurrencesMin) {
      this.file = file;
      this.occurrencesMin = occurrencesMin;
    }

    void add(long value) {
      occurrences = value == last ? occurrences + 1 : 1;
      last = value;
      if (occurrences != occurrencesMin) {
        return;
      }
      if (file == null || size % PAGE_VALUES == 0) {
        index.add(value);
      }
      page[size % PAGE_VALUES] = value;
      size = Math.incrementExact(size);
      if (file != null && size % PAGE_VALUES == 0) {
        file.append(page, PAGE_VALUES);
      }
    }

    SortedLongSet end() {
      if (file != null) {
        file.append(page, size % PAGE_VALUES);
      }
      return new SortedLongSet(index.build().toArray(), file, size);
    }
  }

  /** An unlinked temporary file. Positions and lengths count values. */
  private static final class LongFile {
    private final FileChannel channel;
    private final Path directory;

    LongFile(Path directory) throws IOException {
      this.directory = directory;
      this.channel =
          FileChannel.open(
              Files.createTempFile(directory, "curvefs-objects-", null),
              StandardOpenOption.READ,
              StandardOpenOption.WRITE,
              StandardOpenOption.DELETE_ON_CLOSE);
    }

    void append(long[] values, int count) {
      ByteBuffer bytes = ByteBuffer.allocate(count * Long.BYTES);
      bytes.asLongBuffer().put(values, 0, count);
      try {
        while (bytes.hasRemaining()) {
          channel.write(bytes);
        }
      } catch (IOException e) {
        throw failure(directory, e);
      }
    }

    long[] read(long position, int count) {
      ByteBuffer bytes = ByteBuffer.allocate(count * Long.BYTES);
      try {
        while (bytes.hasRemaining()) {
          if (channel.read(bytes, position * Long.BYTES + bytes.position()) < 0) {
            throw new EOFException();
          }
        }
      } catch (IOException e) {
        throw failure(directory, e);
      }
      long[] values = new long[count];
      bytes.flip().asLongBuffer().get(values);
      return values;
    }
  }

  private static UncheckedIOException failure(Path directory, IOException cause) {
    return new UncheckedIOException(
        new IOException(
            "cannot store the index of the objects in %s: free up space there, or set TMPDIR"
                .formatted(directory),
            cause));
  }
}
