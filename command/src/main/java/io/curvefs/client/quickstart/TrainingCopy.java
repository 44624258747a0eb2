package io.curvefs.client.quickstart;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.TRUNCATE_EXISTING;
import static java.nio.file.StandardOpenOption.WRITE;

import io.curvefs.client.bench.Content;
import io.curvefs.client.bench.Crew;
import io.curvefs.client.quickstart.TrainingSet.Part;
import io.curvefs.client.quickstart.TrainingSet.Sample;
import io.curvefs.client.terminal.LiveBar;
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
public final class TrainingCopy implements AutoCloseable {
  private static final String COMPLETE = ".complete";

  private final TrainingSet set;
  private final Path directory;
  private final int threads;
  private final Crew crew = new Crew();
  private final List<ByteBuffer> buffers;

  public TrainingCopy(TrainingSet set, Path directory, int threads) {
    this.set = set;
    this.directory = directory;
    this.threads = threads;
    buffers = Crew.buffers(threads, Content.PIECE_BYTES);
  }

  /** Returns whether an earlier run has written the whole dataset. */
  public boolean isComplete() throws IOException {
    Path mark = directory.resolve(COMPLETE);
    return Files.exists(mark) && Files.readString(mark).equals(set.label());
  }

  /** Returns the paths of all files in the dataset. */
  public List<Path> files() {
    return set.samples().stream().map(sample -> directory.resolve(sample.name())).toList();
  }

  /** Writes every file, replacing existing ones, and returns the duration in seconds. */
  public double write() throws IOException {
    for (Sample sample : set.samples()) {
      Files.createDirectories(directory.resolve(sample.name()).getParent());
    }
    List<Content> contents = set.contents(threads);
    double seconds =
        share("writing", set.samples(), (thread, sample) -> write(sample, contents.get(thread)));
    Files.writeString(directory.resolve(COMPLETE), set.label());
    return seconds;
  }

  private void write(Sample sample, Content content) throws IOException {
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
    Epoch epoch = read(shuffled(set.samples().stream().map(Sample::whole).toList(), shuffle));
    if (epoch.firstWrong() != null) {
      throw new IOException(
          "%s read back with wrong data; delete %s so that it is written again"
              .formatted(directory.resolve(epoch.firstWrong().sample().name()), directory));
    }
    return epoch.seconds();
  }

  /** Shuffles the parts deterministically with the given seed. */
  public static List<Part> shuffled(List<Part> parts, long shuffle) {
    List<Part> order = new ArrayList<>(parts);
    Collections.shuffle(order, new Random(shuffle));
    return order;
  }

  /**
   * The result of one read pass.
   *
   * @param wrongBytes the size of the parts with a checksum mismatch
   * @param firstWrong the first such part; null if there is none
   */
  public record Epoch(double seconds, long wrongBytes, @Nullable Part firstWrong) {}

  /**
   * Reads the parts in order, each on the next free thread. A file that is read whole is opened for
   * that read; one that is read in parts stays open until the end.
   */
  public Epoch read(List<Part> order) throws IOException {
    LongAdder wrongBytes = new LongAdder();
    AtomicReference<@Nullable Part> firstWrong = new AtomicReference<>();
    List<Map<Path, FileChannel>> open = new ArrayList<>();
    for (int i = 0; i < threads; i++) {
      open.add(new HashMap<>());
    }
    double seconds;
    try {
      seconds =
          share(
              "reading",
              order,
              (thread, part) -> {
                if (!isRight(part, buffers.get(thread), open.get(thread))) {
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
    return new Epoch(seconds, wrongBytes.sum(), firstWrong.get());
  }

  private boolean isRight(Part part, ByteBuffer buffer, Map<Path, FileChannel> open)
      throws IOException {
    Path file = directory.resolve(part.sample().name());
    if (part.isWhole()) {
      try (FileChannel channel = FileChannel.open(file, READ)) {
        return isRight(part, buffer, channel) && channel.size() == part.bytes();
      }
    }
    FileChannel channel = open.get(file);
    if (channel == null) {
      channel = FileChannel.open(file, READ);
      open.put(file, channel);
    }
    return isRight(part, buffer, channel);
  }

  private static boolean isRight(Part part, ByteBuffer buffer, FileChannel channel)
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

  private <T> double share(String what, List<T> order, Crew.Step<T> step) throws IOException {
    try (LiveBar progress = LiveBar.withEta(what, order.size())) {
      return crew.share(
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
