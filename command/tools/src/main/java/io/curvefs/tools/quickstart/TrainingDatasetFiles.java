package io.curvefs.tools.quickstart;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.TRUNCATE_EXISTING;
import static java.nio.file.StandardOpenOption.WRITE;

import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.tools.bench.BenchDataGenerator;
import io.curvefs.tools.bench.ParallelRunner;
import io.curvefs.tools.quickstart.TrainingDataset.SampleFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.zip.CRC32C;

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
    List<SampleFile> order = new ArrayList<>(dataset.samples());
    Collections.shuffle(order, new Random(shuffle));
    return runInParallel("reading", order, (thread, sample) -> verify(sample, buffers.get(thread)));
  }

  private void verify(SampleFile sample, ByteBuffer buffer) throws IOException {
    Path file = directory.resolve(sample.name());
    try (FileChannel channel = FileChannel.open(file, READ)) {
      if (!matches(sample, buffer, channel) || channel.size() != sample.bytes()) {
        throw new IOException(
            "%s read back with wrong data; delete %s so that it is written again"
                .formatted(file, directory));
      }
    }
  }

  private static boolean matches(SampleFile sample, ByteBuffer buffer, FileChannel channel)
      throws IOException {
    CRC32C crc = new CRC32C();
    for (int done = 0; done < sample.bytes(); ) {
      buffer.clear().limit(Math.min(buffer.capacity(), sample.bytes() - done));
      int read = channel.read(buffer, done);
      if (read < 0) {
        return false;
      }
      crc.update(buffer.flip());
      done += read;
    }
    return (int) crc.getValue() == sample.checksum();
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
