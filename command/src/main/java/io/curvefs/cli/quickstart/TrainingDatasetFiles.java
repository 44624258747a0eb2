package io.curvefs.cli.quickstart;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.TRUNCATE_EXISTING;
import static java.nio.file.StandardOpenOption.WRITE;

import io.curvefs.cli.bench.BenchDataGenerator;
import io.curvefs.cli.bench.ParallelRunner;
import io.curvefs.cli.quickstart.TrainingDataset.SampleFile;
import io.curvefs.cli.quickstart.TrainingDataset.SampleRange;
import io.curvefs.cli.terminal.TerminalProgressBar;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.atomic.LongAdder;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * Writes and reads a training dataset in a directory. A marker file beside the samples shows that
 * they are complete. Uses several threads internally, but supports only one caller at a time.
 */
public final class TrainingDatasetFiles implements AutoCloseable {
  private static final String COMPLETE = ".complete";

  private final TrainingDataset dataset;
  private final Path directory;
  private final int threads;
  private final ParallelRunner crew = new ParallelRunner();
  private final List<ByteBuffer> buffers;

  public TrainingDatasetFiles(TrainingDataset dataset, Path directory, int threads) {
    this.dataset = dataset;
    this.directory = directory;
    this.threads = threads;
    buffers = ParallelRunner.buffers(threads, BenchDataGenerator.PIECE_BYTES);
  }

  /** Returns whether an earlier run has written the whole dataset. */
  public boolean isComplete() throws IOException {
    Path mark = directory.resolve(COMPLETE);
    return Files.exists(mark) && Files.readString(mark).equals(dataset.label());
  }

  public List<Path> files() {
    return dataset.samples().stream().map(sample -> directory.resolve(sample.name())).toList();
  }

  /** Writes every file, replacing existing ones, and returns the duration in seconds. */
  public double write() throws IOException {
    for (SampleFile sample : dataset.samples()) {
      Files.createDirectories(directory.resolve(sample.name()).getParent());
    }
    List<BenchDataGenerator> contents = dataset.contents(threads);
    double seconds =
        runInParallel(
            "writing", dataset.samples(), (thread, sample) -> write(sample, contents.get(thread)));
    Files.writeString(directory.resolve(COMPLETE), dataset.label());
    return seconds;
  }

  private void write(SampleFile sample, BenchDataGenerator content) throws IOException {
    Path file = directory.resolve(sample.name());
    try (FileChannel channel = FileChannel.open(file, CREATE, TRUNCATE_EXISTING, WRITE)) {
      content.write(channel, sample.number(), sample.bytes());
    }
  }

  /**
   * Reads every file once in shuffled order, and returns the duration in seconds.
   *
   * @throws IOException naming the first file with wrong content
   */
  public double read(long shuffle) throws IOException {
    ReadPassResult epoch =
        read(shuffled(dataset.samples().stream().map(SampleFile::whole).toList(), shuffle));
    if (epoch.firstWrong() != null) {
      throw new IOException(
          "%s read back with wrong data; delete %s so that it is written again"
              .formatted(directory.resolve(epoch.firstWrong().sample().name()), directory));
    }
    return epoch.seconds();
  }

  /** Shuffles the parts deterministically with the given seed. */
  public static List<SampleRange> shuffled(List<SampleRange> parts, long shuffle) {
    List<SampleRange> order = new ArrayList<>(parts);
    Collections.shuffle(order, new Random(shuffle));
    return order;
  }

  /**
   * The result of one read pass.
   *
   * @param wrongBytes the size of the parts with a checksum mismatch
   * @param firstWrong the first such part; null if there is none
   */
  public record ReadPassResult(double seconds, long wrongBytes, @Nullable SampleRange firstWrong) {}

  /**
   * Reads the parts in order, each on the next free thread. A file that is read whole is opened for
   * that read; one that is read in parts stays open until the end.
   */
  public ReadPassResult read(List<SampleRange> order) throws IOException {
    LongAdder wrongBytes = new LongAdder();
    AtomicReference<@Nullable SampleRange> firstWrong = new AtomicReference<>();
    List<Map<Path, FileChannel>> open = new ArrayList<>();
    for (int i = 0; i < threads; i++) {
      open.add(new HashMap<>());
    }
    double seconds;
    try {
      seconds =
          runInParallel(
              "reading",
              order,
              (thread, part) -> {
                if (!verify(part, buffers.get(thread), open.get(thread))) {
                  wrongBytes.add(part.bytes());
                  firstWrong.compareAndSet(null, part);
                }
              });
    } finally {
      for (Map<Path, FileChannel> channels : open) {
        for (FileChannel channel : channels.values()) {
          channel.close();
        }
      }
    }
    return new ReadPassResult(seconds, wrongBytes.sum(), firstWrong.get());
  }

  private boolean verify(SampleRange part, ByteBuffer buffer, Map<Path, FileChannel> open)
      throws IOException {
    Path file = directory.resolve(part.sample().name());
    if (part.isWhole()) {
      try (FileChannel channel = FileChannel.open(file, READ)) {
        return verify(part, buffer, channel) && channel.size() == part.bytes();
      }
    }
    FileChannel channel = open.get(file);
    if (channel == null) {
      channel = FileChannel.open(file, READ);
      open.put(file, channel);
    }
    return verify(part, buffer, channel);
  }

  private static boolean verify(SampleRange part, ByteBuffer buffer, FileChannel channel)
      throws IOException {
    CRC32C crc = new CRC32C();
    for (int done = 0; done < part.bytes(); ) {
      buffer.clear().limit(Math.min(buffer.capacity(), part.bytes() - done));
      int read = channel.read(buffer, (long) part.offset() + done);
      if (read < 0) {
        return false;
      }
      crc.update(buffer.flip());
      done += read;
    }
    return (int) crc.getValue() == part.checksum();
  }

  private <T> double runInParallel(String what, List<T> order, ParallelRunner.ItemProcessor<T> step)
      throws IOException {
    try (TerminalProgressBar progress = TerminalProgressBar.withEta(what, order.size())) {
      return crew.processAll(
          threads,
          order,
          (thread, thing) -> {
            step.run(thread, thing);
            progress.advance();
          });
    }
  }

  @Override
  public void close() {
    crew.close();
  }
}
