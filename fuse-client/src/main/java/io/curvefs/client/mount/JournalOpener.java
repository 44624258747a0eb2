package io.curvefs.client.mount;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.cache.queue.AbandonableCallRunner.WorkTimeoutException;
import io.curvefs.client.control.MountControlClient.BacklogStatus;
import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.JournalSegmentDirectory;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.mount.options.WritebackOptions;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.io.HomeDirectory;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongUnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides which write-back journals a mount needs, and opens them. Data left by an earlier mount is
 * uploaded first: it is recorded nowhere else, and uploading it later would overwrite newer writes.
 * Used once.
 */
final class JournalOpener {
  private static final Logger log = LoggerFactory.getLogger(JournalOpener.class);

  /** Long enough for a disk that is busy or has to spin up. */
  private static final Duration DISK_TIMEOUT = Duration.ofSeconds(15);

  private final MountOptions options;
  private final WritebackOptions writeback;
  private final FileSystem fileSystem;
  private final JournalRegistry registry;
  private final JournalDiskSpace space;
  private final WallClock clock;
  private final Runnable progress;

  /** The options with the account's home directory; {@link #writeback} unless $HOME differs. */
  private final WritebackOptions ofAccount;

  private final JournalRegistry accountRegistry;

  /** The open journals by the file keys of their directories, which may have several paths. */
  private final Map<Object, Journal> opened = new LinkedHashMap<>();

  private final List<String> warnings = new ArrayList<>();
  private boolean lacksJournal;

  /**
   * Creates the opener.
   *
   * @param evictableBytes see {@link JournalDiskSpace}
   * @param clock dates the journals' blocks
   * @param progress called periodically while a large journal is being read
   */
  JournalOpener(
      MountOptions options,
      FileSystem fileSystem,
      Path mountPoint,
      LongUnaryOperator evictableBytes,
      WallClock clock,
      Runnable progress) {
    this.clock = clock;
    this.options = options;
    this.writeback = options.writeback();
    this.fileSystem = fileSystem;
    this.registry = new JournalRegistry(writeback.register(), fileSystem.getUuid(), mountPoint);
    this.space = new JournalDiskSpace(options.diskCache(), evictableBytes);
    this.progress = progress;
    boolean usesOtherHome =
        !HomeDirectory.current().equals(HomeDirectory.ofAccount())
            && writeback.equals(options.writebackWithHome(HomeDirectory.current()));
    this.ofAccount =
        usesOtherHome ? options.writebackWithHome(HomeDirectory.ofAccount()) : writeback;
    this.accountRegistry =
        new JournalRegistry(ofAccount.register(), fileSystem.getUuid(), mountPoint);
  }

  /**
   * Opens the mount's journals, or returns null if it needs none.
   *
   * @throws IOException with a one-line message for the user
   */
  @Nullable JournalSet open() throws IOException {
    try {
      openAll(writeback.journalDirectories(fileSystem.getUuid()), registered());
    } catch (IOException | RuntimeException e) {
      opened.values().forEach(JournalOpener::close);
      throw e;
    }
    return opened.isEmpty() ? null : new JournalSet(List.copyOf(opened.values()), lacksJournal);
  }

  /**
   * Checks, while the previous worker can still upload its backlog, that {@link #open} will get all
   * of its journals. The backlog does not say which of them have data.
   */
  void requireTakeOver(BacklogStatus backlog) throws IOException {
    if (backlog.files() == 0) {
      return;
    }
    List<Path> known = new ArrayList<>(registered());
    known.addAll(writeback.journalDirectories(fileSystem.getUuid()));
    for (Path directory : JournalSet.directoriesIn(backlog.directory())) {
      try {
        if (!known.contains(directory)) {
          throw new IOException("it is neither registered nor in cache_dir");
        }
        callWithTimeout(directory, () -> JournalSegmentDirectory.requireOpenable(directory));
      } catch (IOException e) {
        throw new IOException(
            ("pending files could be lost, because the new worker cannot open the write-back journal"
                    + " %s (%s): repair it, or try again when 'curvefs writeback status' lists no"
                    + " file of this host")
                .formatted(directory, e.getMessage()),
            e);
      }
    }
  }

  /** Returns a line for each disk that {@link #open} has left out. */
  List<String> warnings() {
    return List.copyOf(warnings);
  }

  private void openAll(List<Path> own, List<Path> registered) throws IOException {
    List<Path> elsewhere = registered.stream().filter(path -> !own.contains(path)).toList();
    boolean hasRetiredDisks = !elsewhere.isEmpty() && registered.size() > 1;
    if (writeback.enabled() && (own.size() > 1 || hasRetiredDisks)) {
      openUsable(own, registered);
      elsewhere.forEach(directory -> openLeftoverElsewhere(directory, false));
      return;
    }
    elsewhere.forEach(directory -> openLeftoverElsewhere(directory, writeback.enabled()));
    if (writeback.enabled() && opened.isEmpty()) {
      openWanted(own.get(0));
      return;
    }
    for (Path directory : own) {
      try {
        openLeftover(directory);
      } catch (IOException e) {
        if (own.size() == 1 && opened.isEmpty()) {
          throw e;
        }
        log.error("data left by an earlier mount may not be uploaded: {}", e.getMessage());
      }
    }
  }

  /** Opens a journal on each disk that works, and fails if none does. */
  private void openUsable(List<Path> own, List<Path> registered) throws IOException {
    Path first = own.get(0);
    IOException failure = null;
    for (Path directory : own) {
      boolean wasUsed = registered.contains(directory);
      try {
        if (wasUsed && isMissing(directory)) {
          lacksJournal = true;
        }
        if (directory.equals(first) || !isInMemory(directory) || isVolatile()) {
          openWanted(directory);
        } else {
          openLeftover(directory);
        }
      } catch (Journal.IncompatibleException e) {
        throw e;
      } catch (IOException e) {
        if (e instanceof JournalSegmentDirectory.InUseException && directory.equals(first)) {
          throw e;
        }
        failure = failure == null ? e : failure;
        lacksJournal |= wasUsed;
        String loss = wasUsed ? ", and files that are pending on this one count as lost," : "";
        warnings.add(
            "write-back uses the other disks%s until the next mount or 'curvefs upgrade': %s"
                .formatted(loss, e.getMessage()));
      }
    }
    if (failure != null && opened.isEmpty()) {
      throw failure;
    }
  }

  private void register(Path own) {
    try {
      registry.register(own);
    } catch (IOException e) {
      log.warn("a mount with other options will not find the journal {}: {}", own, e.toString());
    }
    if (!ofAccount.equals(writeback)) {
      try {
        accountRegistry.register(own);
      } catch (IOException e) { // that home is often read-only on compute nodes
        log.info("a mount with another $HOME will not find the journal {}: {}", own, e.toString());
      }
    }
  }

  /** Whether the options put the journal where a reboot loses it. Call it after {@link #open}. */
  boolean isVolatile() {
    Path directory = writeback.directory();
    try {
      return writeback.enabled() && isInMemory(directory);
    } catch (IOException e) {
      log.info("cannot determine the file system type of {}: {}", directory, e.toString());
      return false;
    }
  }

  private boolean isInMemory(Path directory) throws IOException {
    return callWithTimeout(
        directory,
        () -> {
          Path existing = directory;
          while (existing != null && !Files.exists(existing)) {
            existing = existing.getParent();
          }
          return existing != null && LocalFiles.isInMemory(existing);
        });
  }

  private void openWanted(Path own) throws IOException {
    try {
      open(own, true);
      register(own);
    } catch (WorkTimeoutException e) {
      throw new IOException(
          e.getMessage()
              + ": check the disk, choose another with -o writeback_dir=DIR, or mount without writeback",
          e);
    }
  }

  /**
   * Opens a leftover journal in the configured directory. Usually there is none, so a hung cache
   * disk must not prevent the mount.
   */
  private void openLeftover(Path own) throws IOException {
    try {
      if (needsUpload(own)) {
        openUnlessInUse(own, false);
      }
    } catch (WorkTimeoutException e) {
      log.warn(
          "{}. If an earlier mount with -o writeback left data there, it is not uploaded"
              + " now, and will later overwrite data written in the meantime: mount again once"
              + " the disk responds",
          e.getMessage());
    }
  }

  private List<Path> registered() {
    Set<Path> journals = new LinkedHashSet<>();
    try {
      journals.addAll(registry.registered());
      if (!ofAccount.equals(writeback)) {
        journals.addAll(accountRegistry.registered());
        // Like this mount's own journal, it may have been written at another mount point.
        Path earlier = ofAccount.journalDirectories(fileSystem.getUuid()).get(0);
        if (!ofAccount.directory().equals(writeback.directory())
            && callWithTimeout(earlier, () -> JournalSegmentDirectory.bytesIn(earlier)) > 0) {
          journals.add(earlier);
        }
      }
    } catch (IOException e) {
      log.error("data left by earlier mounts may not be uploaded: {}", e.toString());
    }
    return List.copyOf(journals);
  }

  private boolean isMissing(Path journal) throws IOException {
    boolean isMissing = !callWithTimeout(journal, () -> Files.exists(journal));
    if (isMissing) {
      log.warn(
          "the journal {} of an earlier mount on this host is missing: if its disk is not"
              + " mounted, mount the disk, then mount this file system again",
          journal);
    }
    return isMissing;
  }

  /** Opens a journal that an earlier mount at this mount point left, if it has data. */
  private void openLeftoverElsewhere(Path elsewhere, boolean acceptsBlocks) {
    try {
      if (isMissing(elsewhere)) {
        return;
      }
      if (options.readOnly()) {
        needsUpload(elsewhere); // only to log the warning
        return;
      }
      Journal journal = openUnlessInUse(elsewhere, acceptsBlocks);
      if (journal == null) {
        return;
      }
      if (journal.usage().blocks() > 0) {
        log.warn(
            "{} holds data that an earlier mount did not upload: this mount takes over that journal",
            elsewhere);
        return;
      }
      opened.values().remove(journal);
      journal.close();
      if (callWithTimeout(elsewhere, () -> JournalSegmentDirectory.bytesIn(elsewhere)) == 0) {
        registry.unregister(elsewhere); // everything was uploaded, and no process can add more
        if (Files.isWritable(ofAccount.register())) {
          accountRegistry.unregister(elsewhere);
        }
      }
    } catch (IOException e) {
      log.error("data left by an earlier mount may not be uploaded: {}", e.getMessage());
    }
  }

  private boolean needsUpload(Path directory) throws IOException {
    long left = callWithTimeout(directory, () -> JournalSegmentDirectory.bytesIn(directory));
    if (left > 0 && options.readOnly()) {
      log.warn(
          "{} holds {} bytes that an earlier mount of '{}' on this host has not uploaded; a"
              + " read-only mount does not upload them: mount it writable to upload them",
          directory,
          left,
          fileSystem.getName());
      return false;
    }
    return left > 0;
  }

  /** Runs a short file system check with a timeout. */
  private <T> T callWithTimeout(Path directory, Callable<T> call) throws IOException {
    return await(directory, AbandonableCallRunner.start("writeback-open", call));
  }

  private <T> T await(Path directory, CompletableFuture<T> result) throws IOException {
    try {
      return AbandonableCallRunner.await(
          "the disk of write-back journal " + directory, result, DISK_TIMEOUT);
    } catch (WorkTimeoutException e) {
      // several such timeouts would exceed the time allowed between progress reports
      progress.run();
      throw e;
    }
  }

  @CanIgnoreReturnValue
  private @Nullable Journal openUnlessInUse(Path directory, boolean acceptsBlocks)
      throws IOException {
    try {
      return open(directory, acceptsBlocks);
    } catch (JournalSegmentDirectory.InUseException e) {
      log.info("journal {} is in use by another process, which uploads it", directory);
      return null;
    }
  }

  private JournalSegmentDirectory openSegments(Path directory) throws IOException {
    CompletableFuture<JournalSegmentDirectory> opening =
        AbandonableCallRunner.start(
            "writeback-open",
            () -> JournalSegmentDirectory.open(directory, () -> space.reservedBytes(directory)));
    try {
      return await(directory, opening);
    } catch (WorkTimeoutException e) {
      // otherwise it would stay locked until this process exits
      opening.thenAccept(JournalOpener::close);
      throw e;
    }
  }

  private static void close(Closeable unused) {
    try {
      unused.close();
    } catch (IOException e) {
      log.warn("closing a write-back journal failed", e);
    }
  }

  private Object fileKey(Path directory) throws IOException {
    return callWithTimeout(
        directory,
        () ->
            Files.exists(directory)
                ? Files.readAttributes(directory, BasicFileAttributes.class).fileKey()
                : directory);
  }

  /** Returns null if it is open already, because a second attempt would release its lock. */
  @CanIgnoreReturnValue
  private @Nullable Journal open(Path directory, boolean acceptsBlocks) throws IOException {
    if (!opened.isEmpty() && opened.containsKey(fileKey(directory))) {
      return null;
    }
    JournalSegmentDirectory segments = openSegments(directory);
    try {
      UUID uuid = UUID.fromString(fileSystem.getUuid());
      Object key = fileKey(directory);
      Journal journal =
          Journal.open(
              segments,
              uuid,
              writeback.followsDisk() ? Journal.FOLLOW_DISK : writeback.bytesMax(),
              acceptsBlocks,
              clock,
              Scheduler.SYSTEM,
              progress);
      opened.put(key, journal);
      return journal;
    } catch (IOException | RuntimeException e) {
      segments.close();
      throw e;
    }
  }
}
