package io.curvefs.client.accesslog;

import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes access records to a file on a dedicated thread. Adding a record never blocks: records that
 * the queue or the disk cannot take are dropped and counted. A full file is rotated to {@code
 * FILE.1}, replacing the previous one. Thread-safe.
 */
public final class AccessLog implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(AccessLog.class);
  private static final long FILE_BYTES_MAX = 300L << 20;
  static final int QUEUE_MAX = 16_384;
  private static final int BATCH_MAX = 1024;
  private static final int CLOSE_SECONDS_MAX = 10;

  /** The delay before the file is retried after a failure. */
  private static final long RETRY_DELAY_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** A sentinel that stops the writer thread. */
  private static final AccessRecord END =
      new AccessRecord(Instant.EPOCH, 0, 0, 0, "end", 0, "", AccessRecord.OK, 0);

  private final Path file;
  private final long bytesMax;
  private final LogFileOpener opener;
  private final BlockingQueue<AccessRecord> queue = new ArrayBlockingQueue<>(QUEUE_MAX);
  private final LongAdder lines = new LongAdder();
  private final LongAdder dropped = new LongAdder();
  private final Thread thread;

  /**
   * The open file, or null if it is closed. This and the following fields are confined to the
   * writer thread.
   */
  private @Nullable OutputStream out;

  private long bytes;
  private boolean failing;
  private long failedAt;

  /** Opens a file for appending, creating it if necessary. */
  @FunctionalInterface
  interface LogFileOpener {
    OutputStream open(Path file) throws IOException;
  }

  AccessLog(Path file, long bytesMax, LogFileOpener opener) throws IOException {
    this.file = file;
    this.bytesMax = bytesMax;
    this.opener = opener;
    this.out = open();
    this.thread = new DefaultThreadFactory("access-log", true).newThread(this::write);
    thread.start();
  }

  /**
   * Opens a log, appending to any existing content.
   *
   * @throws IOException if the file cannot be written
   */
  public static AccessLog open(Path file) throws IOException {
    return new AccessLog(file, FILE_BYTES_MAX, AccessLog::append);
  }

  /**
   * Creates the file readable only by the mounting user, because it contains private file names.
   */
  private static OutputStream append(Path file) throws IOException {
    return Channels.newOutputStream(
        FileChannel.open(
            file,
            Set.of(StandardOpenOption.CREATE, StandardOpenOption.APPEND),
            PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------"))));
  }

  private OutputStream open() throws IOException {
    OutputStream opened = opener.open(file);
    bytes = Files.exists(file) ? Files.size(file) : 0;
    return opened;
  }

  public Path file() {
    return file;
  }

  /** Queues a record, or drops it if the queue is full. */
  public void add(AccessRecord access) {
    if (!queue.offer(access)) {
      dropped.increment();
    }
  }

  public long lines() {
    return lines.sum();
  }

  public long dropped() {
    return dropped.sum();
  }

  private void write() {
    List<AccessRecord> batch = new ArrayList<>(BATCH_MAX);
    boolean more = true;
    while (more) {
      try {
        batch.add(queue.take());
      } catch (InterruptedException e) {
        return; // only process exit interrupts this thread
      }
      queue.drainTo(batch, BATCH_MAX - 1);
      more = !batch.remove(END);
      write(batch);
      batch.clear();
    }
    closeFile();
  }

  private void write(List<AccessRecord> batch) {
    if (out == null && failing && System.nanoTime() - failedAt < RETRY_DELAY_NANOS) {
      dropped.add(batch.size());
      return;
    }
    StringBuilder text = new StringBuilder();
    batch.forEach(access -> text.append(access).append('\n'));
    byte[] encoded = text.toString().getBytes(StandardCharsets.UTF_8);
    try {
      OutputStream to = out == null ? open() : out;
      out = to;
      to.write(encoded);
      bytes += encoded.length;
      lines.add(batch.size());
      failing = false;
    } catch (IOException e) {
      dropped.add(batch.size());
      failed("cannot be written", e);
      return;
    }
    if (bytes >= bytesMax) {
      rotate();
    }
  }

  /** Rotates the file, so the next line starts a new one. */
  private void rotate() {
    closeFile();
    try {
      Files.move(
          file, file.resolveSibling(file.getFileName() + ".1"), StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException e) {
      failed("is full and cannot be renamed", e);
    }
  }

  /** Handles a failure. All lines are dropped until the retry delay has passed. */
  private void failed(String what, IOException why) {
    if (!failing) {
      log.warn("the access log {} {}; dropping its lines: {}", file, what, why.toString());
    }
    failing = true;
    failedAt = System.nanoTime();
    closeFile();
  }

  private void closeFile() {
    try {
      if (out != null) {
        out.close();
      }
    } catch (IOException e) {
      log.warn("the access log {} was not closed cleanly: {}", file, e.toString());
    }
    out = null;
  }

  /** Waits a limited time for the queued records to be written. */
  @Override
  public void close() {
    try {
      if (queue.offer(END, CLOSE_SECONDS_MAX, TimeUnit.SECONDS)) {
        thread.join(TimeUnit.SECONDS.toMillis(CLOSE_SECONDS_MAX));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
