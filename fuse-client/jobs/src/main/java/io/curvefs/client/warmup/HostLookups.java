package io.curvefs.client.warmup;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.HostEntry;
import io.curvefs.client.warmup.WarmupPathResolver.UnresolvablePathException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Has the command that submitted a job look up paths outside the mount, and saves the results with
 * the job. Only that command has the user's mount namespace and permissions, so the mount never
 * accesses such a path itself. A false result gains nothing, because it can only lead to a path
 * that the user could have submitted.
 *
 * <p>Only the job's thread calls {@link #lookUp}. The other methods serve requests, and wait
 * neither for the command nor for the disk.
 */
final class HostLookups {
  static final Duration TIMEOUT = Duration.ofSeconds(10);

  private static final int HEAP_BYTES_MAX = 128 << 10;
  private static final int ENTRY_BYTES = 160;
  private static final int MESSAGE_BYTES_MAX = 16 << 10;
  private static final int PATH_MAX = 4096;
  private static final long POLL_MILLIS = 100;

  private final Path file;
  private final CancellationToken cancellation;
  private final LongSupplier nanoTime;
  private boolean isLoaded;

  @GuardedBy("this")
  private final Map<ByteString, HostEntry> entries = new HashMap<>();

  @GuardedBy("this")
  private int heapBytes;

  @GuardedBy("this")
  private boolean hasUnsaved;

  @GuardedBy("this")
  private boolean hasCommand;

  @GuardedBy("this")
  private ByteString pending = ByteString.EMPTY;

  @GuardedBy("this")
  private ByteString received = ByteString.EMPTY;

  HostLookups(
      Path file, boolean hasCommand, CancellationToken cancellation, LongSupplier nanoTime) {
    this.file = file;
    this.hasCommand = hasCommand;
    this.cancellation = cancellation;
    this.nanoTime = nanoTime;
  }

  /**
   * Returns the entry at a path.
   *
   * @param isLast whether it ends the path being resolved. Such entries get half of the memory, so
   *     that links to many foreign files leave room for an alias of the mount
   * @throws UnresolvablePathException if the command is gone, or the memory is used up
   */
  HostEntry lookUp(ByteString path, boolean isLast) throws IOException {
    try {
      if (!isLoaded) {
        WarmupEntryFile.forEach(
            file,
            saved ->
                add(
                    new HostEntry(
                        saved.path(), HostEntry.Kind.named(saved.reason()), saved.after())));
        isLoaded = true;
      }
      HostEntry entry = await(path, isLast ? HEAP_BYTES_MAX / 2 : HEAP_BYTES_MAX);
      save();
      return entry;
    } catch (InterruptedException e) {
      cancellation.cancel(); // the job stops at its next check
      throw new IOException("the job was stopped", e);
    }
  }

  private synchronized HostEntry await(ByteString path, int heapBytesMax)
      throws UnresolvablePathException, InterruptedException {
    long began = nanoTime.getAsLong();
    pending = path;
    try {
      while (true) {
        HostEntry entry = entries.get(path);
        if (entry != null) {
          return entry;
        }
        if (heapBytes >= heapBytesMax || path.size() > PATH_MAX) {
          throw new UnresolvablePathException(WarmupFailureReasons.OUTSIDE);
        }
        if (!hasCommand || nanoTime.getAsLong() - began >= TIMEOUT.toNanos()) {
          hasCommand = false;
          throw new UnresolvablePathException(WarmupFailureReasons.NO_COMMAND);
        }
        cancellation.throwIfCancelled();
        wait(POLL_MILLIS);
      }
    } finally {
      pending = ByteString.EMPTY;
    }
  }

  private void save() throws IOException {
    List<HostEntry> all;
    synchronized (this) {
      if (!hasUnsaved) {
        return;
      }
      hasUnsaved = false;
      all = List.copyOf(entries.values());
    }
    try (WarmupEntryFile saved = new WarmupEntryFile(file, Long.MAX_VALUE)) {
      saved.clear();
      for (HostEntry entry : all) {
        saved.append(
            new WarmupEntry(
                WarmupEntry.Kind.OUTSIDE, entry.path(), entry.target(), entry.kind().name(), 0, 0));
      }
    }
  }

  private synchronized void add(HostEntry entry) {
    if (heapBytes < HEAP_BYTES_MAX && entries.putIfAbsent(entry.path(), entry) == null) {
      heapBytes += ENTRY_BYTES + entry.path().size() + entry.target().size();
    }
  }

  /** Returns the path that the job waits for; empty if there is none. */
  synchronized ByteString pending() {
    return entries.containsKey(pending) ? ByteString.EMPTY : pending;
  }

  /** Takes the next part of an encoded entry. An empty part means that the command exits. */
  synchronized void receive(ByteString part) {
    hasCommand = !part.isEmpty() && received.size() + part.size() <= MESSAGE_BYTES_MAX;
    received = hasCommand ? received.concat(part) : ByteString.EMPTY;
    HostEntry entry = HostEntry.decode(received);
    if (entry != null) {
      received = ByteString.EMPTY;
      hasUnsaved = true;
      add(entry);
    }
    notifyAll();
  }
}
