package io.curvefs.admin.dump;

import java.io.EOFException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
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

  /** Collects values in any order for an external merge sort. Single use. Not thread-safe. */
  static final class Builder {
    private static final int RUN_VALUES = 1 << 18;

    private final int runValues;
    private final List<Run> runs = new ArrayList<>();
    private @Nullable LongFile spilled;
    private long[] values = new long[1];
    private int count;

    Builder() {
      this(RUN_VALUES);
    }

    /**
     * @param runValues the most values that are kept in memory
     */
    Builder(int runValues) {
      this.runValues = runValues;
    }

    void add(long value) {
      if (count == runValues) {
        spill();
      } else if (count == values.length) {
        values = Arrays.copyOf(values, Math.min(runValues, 2 * count));
      }
      values[count++] = value;
    }

    private void spill() {
      if (spilled == null) {
        spilled = new LongFile();
      }
      Arrays.sort(values, 0, count);
      runs.add(new Run(spilled, spilled.length, spilled.length + count));
      spilled.append(values, count);
      count = 0;
    }

    /** Returns the set of the values that were added at least so many times. */
    SortedLongSet build(int occurrencesMin) {
      if (spilled == null) {
        Output output = new Output(null, occurrencesMin);
        Arrays.sort(values, 0, count);
        Arrays.stream(values, 0, count).forEach(output::add);
        return output.end();
      }
      LongFile input = spilled;
      try (input) {
        spill();
        Output output = new Output(new LongFile(), occurrencesMin);
        PriorityQueue<Run> queue = new PriorityQueue<>(Comparator.comparingLong(run -> run.value));
        runs.stream().filter(Run::advance).forEach(queue::add);
        for (Run run = queue.poll(); run != null; run = queue.poll()) {
          output.add(run.value);
          if (run.advance()) {
            queue.add(run);
          }
        }
        return output.end();
      }
    }
  }

  /** A cursor over a sorted part of a file. */
  private static final class Run {
    private final LongFile file;
    private final long end;
    private long position;
    private long[] page = {};
    private int offset;
    long value;

    Run(LongFile file, long position, long end) {
      this.file = file;
      this.position = position;
      this.end = end;
    }

    /** Moves to the next value, and returns whether there is one. */
    boolean advance() {
      if (offset == page.length) {
        if (position == end) {
          return false;
        }
        page = file.read(position, (int) Math.min(PAGE_VALUES, end - position));
        position += page.length;
        offset = 0;
      }
      value = page[offset++];
      return true;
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
  private static final class LongFile implements AutoCloseable {
    private final FileChannel channel;
    long length;

    LongFile() {
      try {
        channel =
            FileChannel.open(
                Files.createTempFile("curvefs-objects-", null),
                StandardOpenOption.READ,
                StandardOpenOption.WRITE,
                StandardOpenOption.DELETE_ON_CLOSE);
      } catch (IOException e) {
        throw failure(e);
      }
    }

    void append(long[] values, int count) {
      ByteBuffer bytes = ByteBuffer.allocate(count * Long.BYTES);
      bytes.asLongBuffer().put(values, 0, count);
      try {
        while (bytes.hasRemaining()) {
          channel.write(bytes);
        }
      } catch (IOException e) {
        throw failure(e);
      }
      length += count;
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
        throw failure(e);
      }
      long[] values = new long[count];
      bytes.flip().asLongBuffer().get(values);
      return values;
    }

    @Override
    public void close() {
      try {
        channel.close();
      } catch (IOException e) {
        throw failure(e);
      }
    }

    private static UncheckedIOException failure(IOException cause) {
      return new UncheckedIOException(
          new IOException(
              ("cannot store the index of the objects in %s: free up space there, or set"
                      + " CURVEFS_JAVA_FLAGS=-Djava.io.tmpdir=DIR")
                  .formatted(System.getProperty("java.io.tmpdir")),
              cause));
    }
  }
}
