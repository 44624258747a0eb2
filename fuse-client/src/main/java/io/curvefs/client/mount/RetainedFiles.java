package io.curvefs.client.mount;

import com.google.protobuf.ByteString;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps copies of credential and certificate files in the mount's state, for a restarted worker
 * that cannot read the originals. A mount or an upgrade uses only the originals, so that its user
 * learns of a wrong path. Thread-safe.
 */
final class RetainedFiles {
  private static final Logger log = LoggerFactory.getLogger(RetainedFiles.class);
  private static final int BYTES_MAX = 4 << 20;

  /** A path may lead into the mount by now, which does not respond before this worker serves. */
  private static final Duration READ_TIMEOUT = Duration.ofSeconds(3);

  private final MountState state;
  private final boolean isRestart;
  private final Map<String, StateRecord> records = new ConcurrentHashMap<>();

  RetainedFiles(MountState state, boolean isRestart) {
    this.state = state;
    this.isRestart = isRestart;
    for (StateRecord record : state.inherited(RecordKind.RETAINED_FILE)) {
      replace(ByteString.copyFrom(record.bytes()).toStringUtf8().split("\0", 2)[0], record);
    }
  }

  /** Saves the content for later workers. The name is in ASCII. */
  synchronized void retain(String name, ByteString content) {
    byte[] bytes = ByteString.copyFromUtf8(name + "\0").concat(content).toByteArray();
    replace(name, state.addBytes(RecordKind.RETAINED_FILE, bytes));
  }

  private void replace(String name, StateRecord record) {
    StateRecord previous = records.put(name, record);
    if (previous != null) {
      previous.remove();
    }
  }

  private synchronized void forget(String name) {
    StateRecord record = records.remove(name);
    if (record != null) {
      record.remove();
    }
  }

  /** Returns the copy that this worker may use in place of the original, if there is one. */
  @Nullable ByteString fallback(String name) {
    return isRestart ? copy(name) : null;
  }

  /** Returns what this worker or an earlier one has retained last, if anything. */
  synchronized @Nullable ByteString copy(String name) {
    StateRecord record = records.get(name);
    return record == null ? null : ByteString.copyFrom(record.bytes()).substring(name.length() + 1);
  }

  /** Reads an original with a timeout. */
  static <T> T readOriginal(String location, Callable<T> reader) throws IOException {
    return AbandonableCallRunner.await(
        location, AbandonableCallRunner.start("read-settings", reader), READ_TIMEOUT);
  }

  /**
   * Retains a file that a library reads. If it is unreadable in a restart, points the system
   * property at its copy.
   */
  void provide(String property, Path file) {
    try {
      retain(property, readOriginal(file.toString(), () -> contentOf(file)));
    } catch (IOException e) {
      ByteString copy = fallback(property);
      if (copy != null) {
        log.warn("cannot read {}; using the copy that an earlier worker read", file);
        substitute(property, copy);
      } else {
        forget(property); // an upgrade makes the removal of a file final
      }
    }
  }

  private static ByteString contentOf(Path file) throws IOException {
    // Reading a pipe would take its content from the library.
    if (!Files.isRegularFile(file) || Files.size(file) > BYTES_MAX) {
      throw new IOException(file + " is not a small regular file");
    }
    return ByteString.copyFrom(Files.readAllBytes(file));
  }

  private static void substitute(String property, ByteString content) {
    try {
      Path copy = MemoryFile.create("curvefs-retained").path(); // open until the process exits
      System.setProperty(property, Files.write(copy, content.toByteArray()).toString());
    } catch (IOException e) {
      log.warn("cannot restore the file for {}: {}", property, e.toString());
    }
  }
}
