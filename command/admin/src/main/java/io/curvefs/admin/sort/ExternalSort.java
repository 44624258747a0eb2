package io.curvefs.admin.sort;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import io.curvefs.client.inspect.TaskProgressListener;
import java.io.Closeable;
import java.io.IOException;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.PriorityQueue;
import org.jspecify.annotations.Nullable;

/**
 * An external merge sort in bounded memory. It uses the disk only if the records do not fit in
 * memory. Not thread-safe; single use.
 */
public final class ExternalSort<T> implements Closeable {
  private static final int RECORDS_PER_PROGRESS_REPORT = 256;

  /** Receives records in order. */
  @FunctionalInterface
  public interface RecordVisitor<T> {
    void visit(T record) throws IOException;
  }

  /** A sorted, nonempty sequence of records in the file. */
  private record Run(long firstBlock, long records) {}

  private final SortSpace space;
  private final Comparator<T> order;
  private final SpillCodec<T> codec;
  private final List<T> buffered = new ArrayList<>();
  private long bufferedBytes;
  private long size;
  private @Nullable SpillFile file;
  private List<Run> runs = new ArrayList<>();

  public ExternalSort(SortSpace space, Comparator<T> order, SpillCodec<T> codec) {
    this.space = space;
    this.order = order;
    this.codec = codec;
  }

  public void add(T record) throws IOException {
    if (bufferedBytes >= space.memoryBytes()) {
      spill();
    }
    buffered.add(record);
    bufferedBytes += codec.heapBytes(record);
    size++;
  }

  public boolean isEmpty() {
    return size == 0;
  }

  /**
   * Visits all records in order, and then frees the memory and the disk. A damaged file fails this
   * call before the first record. Damage that appears later fails it before any record is skipped
   * or altered.
   *
   * @param task the name under which the progress of the visit is shown
   */
  public void drain(String task, TaskProgressListener progress, RecordVisitor<T> visitor)
      throws IOException {
    if (file == null) {
      buffered.sort(order);
      RecordVisitor<T> shown = showing(task, progress, visitor);
      for (T record : buffered) {
        shown.visit(record);
      }
    } else {
      spill();
      while (runs.size() > runsPerMerge()) {
        reduceRuns(progress);
      }
      SpillFile sorted = Objects.requireNonNull(file);
      byte[] block = new byte[SpillFile.BLOCK_BYTES];
      for (long number = 0; number < sorted.blocks(); number++) {
        sorted.readBlock(number, block);
        progress.show("verifying the temporary file", number + 1, sorted.blocks());
      }
      merge(sorted, runs, showing(task, progress, visitor));
    }
    close();
  }

  private RecordVisitor<T> showing(
      String task, TaskProgressListener progress, RecordVisitor<T> visitor) {
    long[] done = {0};
    return record -> {
      visitor.visit(record);
      if (++done[0] % RECORDS_PER_PROGRESS_REPORT == 0 || done[0] == size) {
        progress.show(task, done[0], size);
      }
    };
  }

  private void spill() throws IOException {
    if (file == null) {
      file = SpillFile.createIn(space.directory());
    }
    buffered.sort(order);
    RunWriter run = new RunWriter(file);
    for (T record : buffered) {
      run.visit(record);
    }
    runs.add(run.finish());
    buffered.clear();
    bufferedBytes = 0;
  }

  /** A merge holds one block of each run. */
  private int runsPerMerge() {
    return (int) Math.max(2, space.memoryBytes() / SpillFile.BLOCK_BYTES);
  }

  /** Replaces the file by one with fewer and longer runs. */
  private void reduceRuns(TaskProgressListener progress) throws IOException {
    try (SpillFile from = Objects.requireNonNull(file)) {
      SpillFile to = SpillFile.createIn(space.directory());
      file = to;
      List<Run> shorter = runs;
      runs = new ArrayList<>();
      for (int first = 0; first < shorter.size(); first += runsPerMerge()) {
        progress.show("sorting", first, shorter.size());
        RunWriter run = new RunWriter(to);
        merge(from, shorter.subList(first, Math.min(shorter.size(), first + runsPerMerge())), run);
        runs.add(run.finish());
      }
    }
  }

  private void merge(SpillFile from, List<Run> some, RecordVisitor<T> visitor) throws IOException {
    PriorityQueue<RunReader> readers = new PriorityQueue<>((a, b) -> order.compare(a.head, b.head));
    for (Run run : some) {
      readers.add(new RunReader(from, run));
    }
    for (RunReader first = readers.poll(); first != null; first = readers.poll()) {
      visitor.visit(first.head);
      if (first.advance()) {
        readers.add(first);
      }
    }
  }

  private final class RunWriter implements RecordVisitor<T> {
    private final long firstBlock;
    private final OutputStream blocks;
    private final CodedOutputStream out;
    private long records;

    RunWriter(SpillFile to) {
      firstBlock = to.blocks();
      blocks = to.append();
      out = CodedOutputStream.newInstance(blocks);
    }

    @Override
    public void visit(T record) throws IOException {
      codec.write(record, out);
      records++;
    }

    Run finish() throws IOException {
      out.flush();
      blocks.close();
      return new Run(firstBlock, records);
    }
  }

  private final class RunReader {
    private final CodedInputStream in;
    private long left;
    T head;

    RunReader(SpillFile from, Run run) throws IOException {
      in = CodedInputStream.newInstance(from.readFrom(run.firstBlock));
      head = codec.read(in);
      left = run.records - 1;
    }

    /** Moves to the next record, and returns whether there is one. */
    boolean advance() throws IOException {
      if (left == 0) {
        return false;
      }
      in.resetSizeCounter(); // a run may be longer than the limit of 2 GiB for a message
      head = codec.read(in);
      left--;
      return true;
    }
  }

  @Override
  public void close() throws IOException {
    buffered.clear();
    if (file != null) {
      file.close();
    }
  }
}
