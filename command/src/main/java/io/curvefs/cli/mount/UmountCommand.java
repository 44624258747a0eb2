package io.curvefs.cli.mount;

import io.curvefs.cache.queue.AbandonableCallRunner;
import io.curvefs.client.control.DeadMountException;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.file.writeback.journal.JournalSegmentDirectory;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.client.mount.MountPointOperations;
import io.curvefs.client.mount.MountSupervisor;
import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.client.state.MountState.UnsavedData;
import io.curvefs.client.text.TerminalEscaper;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.StringJoiner;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Unmounts, and waits until all written data is durable and the mount process has exited. */
@Command(
    name = "umount",
    description =
        "Unmount a file system. Returns when all data is written and the mount process"
            + " has exited.")
public final class UmountCommand implements Callable<Integer> {
  private static final int SECONDS_MAX = 300;
  private static final int NOTICE_SECONDS = 5;

  /** How long a mount with no dirty data takes to exit. */
  private static final Duration EXIT_TIMEOUT = Duration.ofSeconds(3);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

  @Parameters(index = "0", paramLabel = "DIR", description = "Mount point.")
  private Path directory;

  @Option(
      names = {"-l", "--lazy"},
      description = "Detach the mount even if files are open in it.")
  private boolean lazy;

  @Option(
      names = "--no-wait",
      description =
          "Do not wait for the write-back journal; the next mount on this" + " host uploads it.")
  private boolean noWait;

  @Option(
      names = "--wait-max",
      paramLabel = "SECONDS",
      description = "Maximum time to wait for the upload of the write-back journal. Default: 300")
  private int waitSecondsMax = SECONDS_MAX;

  /** Whether the mount responds to control requests. It does not during a metaserver outage. */
  private boolean isResponsive;

  /** Why the mount can never upload its journal, with the fix. */
  private Optional<String> permanentFailure = Optional.empty();

  /** The directory is unmounted, but not all data that was written to it is known to be safe. */
  private static final class UnsavedDataException extends IOException {
    private static final long serialVersionUID = 1;

    UnsavedDataException(Path mountPoint, String cause) {
      super(mountPoint + " is unmounted, but " + cause);
    }
  }

  /**
   * Runs the command without options, and only warns of lost data, so that the caller continues.
   */
  public static void unmount(Path directory) throws Exception {
    UmountCommand command = new UmountCommand();
    command.directory = directory;
    try {
      command.call();
    } catch (UnsavedDataException e) {
      System.err.println("curvefs: " + e.getMessage());
    }
  }

  static MountTable.MountEntry requireMount(Path directory) throws IOException {
    return MountTable.at(directory)
        .filter(MountTable.MountEntry::isCurveFs)
        .orElseThrow(() -> new IOException(directory + " is not a CurveFS mount point"));
  }

  @Override
  public Integer call() throws Exception {
    MountTable.MountEntry mounted = requireMount(directory);
    Path absolute = mounted.point();
    Optional<ProcessHandle> worker;
    try {
      worker = process(absolute);
    } catch (DeadMountException e) {
      requireDetach(absolute);
      throw new UnsavedDataException(
          absolute,
          "its process was dead, so any data that it had not flushed is lost. If it had a write-back journal, mount again on this host to upload it");
    }
    UnsavedData unsaved = worker.map(MountProcessFinder::unsavedData).orElse(UnsavedData.UNKNOWN);
    long earlierLosses = unsaved.losses().getAsLong();
    Optional<ProcessHandle> process = worker.map(MountSupervisor::orSelf);
    permanentFailure = MountControlClient.of(mounted).permanentFailure();
    Optional<MountControlClient.BacklogStatus> staged = journalStatus(absolute);
    if (!mounted.isRootMount()) {
      unmountSubdirectory(absolute, staged);
      return 0;
    }
    List<Path> journals =
        staged.isPresent()
            ? JournalSet.directoriesIn(staged.get().directory())
            : worker.map(MountProcessFinder::journals).orElse(List.of());
    if (staged.isPresent()) {
      if (noWait) {
        MountControlClient.containing(absolute).leaveBacklog();
        reportDamage(staged.get());
      } else {
        reportDamage(awaitUpload(absolute, staged.get()));
      }
    }
    if (lazy) {
      if (detach(absolute, process)) {
        reportLosses(absolute, earlierLosses, unsaved.losses().getAsLong() > earlierLosses);
        return 0;
      }
    } else {
      requireUnmount(absolute);
    }
    if (process.isEmpty()) {
      throw new IOException(
          absolute
              + " is unmounted, but its process is not visible from here: it may still be"
              + " writing to the object store");
    }
    if (!journals.isEmpty() && staged.isEmpty() && permanentFailure.isEmpty()) {
      awaitUnresponsiveProcess(mounted, process.get(), journals);
    } else {
      await(mounted, process.get(), SECONDS_MAX);
    }
    reportRemainingData(absolute, journals);
    long losses = unsaved.losses().getAsLong();
    reportLosses(
        absolute, earlierLosses, losses > earlierLosses || unsaved.hasDirtyFiles().getAsBoolean());
    return 0;
  }

  private static void reportLosses(Path mountPoint, long earlier, boolean hasNew)
      throws UnsavedDataException {
    if (hasNew) {
      throw new UnsavedDataException(
          mountPoint,
          "it could not save some data that was written without fsync or msync: see its log");
    }
    if (earlier > 0) {
      System.err.println(
          "curvefs: warning: the mount had lost unflushed data earlier: its log names the files");
    }
  }

  /**
   * Removes a bind mount of a subdirectory. The mount process keeps serving its own mount point.
   */
  private void unmountSubdirectory(Path point, Optional<MountControlClient.BacklogStatus> staged)
      throws IOException, InterruptedException {
    if (staged.isPresent() && !noWait) {
      reportDamage(awaitUpload(point, staged.get()));
    }
    if (lazy) {
      requireDetach(point);
    } else {
      requireUnmount(point);
    }
  }

  private static void requireUnmount(Path mountPoint) throws IOException {
    if (!MountPointOperations.unmount(mountPoint)) {
      throw new IOException(
          "%s is in use: 'fuser -vm %s' lists the processes; stop them, or use --lazy"
              .formatted(mountPoint, mountPoint));
    }
  }

  private static void requireDetach(Path mountPoint) throws IOException, InterruptedException {
    if (!MountPointOperations.detach(mountPoint)) {
      throw new IOException(
          mountPoint + " cannot be unmounted: check that this user has permission");
    }
  }

  /**
   * Detaches the mount (lazy unmount), and waits until it has no dirty data.
   *
   * @return whether its process keeps running because the mount is still in use
   */
  private boolean detach(Path mountPoint, Optional<ProcessHandle> process)
      throws IOException, InterruptedException {
    Optional<MountControlClient.MountReference> held =
        isResponsive && permanentFailure.isEmpty()
            ? Optional.of(MountControlClient.containing(mountPoint).hold())
            : Optional.empty();
    try {
      requireDetach(mountPoint);
      if (held.isEmpty()
          || process.isEmpty()
          || !(noWait || awaitWritten(held.get(), process.get()))) {
        return false;
      }
    } finally {
      held.ifPresent(MountControlClient.MountReference::close);
    }
    if (ProcessExitWaiter.await(process.get(), EXIT_TIMEOUT)) {
      return false;
    }
    System.err.println(
        "curvefs: unmounted; process "
            + process.get().pid()
            + " exits when the mount is no longer in use");
    return true;
  }

  /**
   * Waits until the mount has no dirty data.
   *
   * @return false if the mount did not confirm that in time
   */
  private static boolean awaitWritten(
      MountControlClient.MountReference mount, ProcessHandle process) throws InterruptedException {
    long begun = System.nanoTime();
    long notice = begun + TimeUnit.SECONDS.toNanos(NOTICE_SECONDS);
    try {
      while (mount.hasUnwritten()) {
        long now = System.nanoTime();
        if (now - begun > TimeUnit.SECONDS.toNanos(SECONDS_MAX)) {
          return false;
        }
        if (now > notice) {
          notice = now + TimeUnit.SECONDS.toNanos(NOTICE_SECONDS);
          reportStillWriting(process);
        }
        TimeUnit.MILLISECONDS.sleep(POLL_INTERVAL.toMillis());
      }
      return true;
    } catch (IOException e) {
      return false; // the caller falls back to waiting for the process to exit
    }
  }

  private static void reportStillWriting(ProcessHandle process) {
    System.err.println(
        "curvefs: unmounted; process " + process.pid() + " is still writing to the object store");
  }

  /**
   * Waits for an unmounted process that was unresponsive, so its journal could not be queried and
   * it could not be told to skip the upload.
   */
  private void awaitUnresponsiveProcess(
      MountTable.MountEntry mounted, ProcessHandle process, List<Path> journals)
      throws IOException {
    if (noWait) {
      process.destroy(); // SIGTERM: the data stays in the journal
      await(mounted, process, SECONDS_MAX);
      return;
    }
    for (Path journal : journals) {
      System.err.println(
          ("curvefs: up to %s bytes in %s are not uploaded yet; the mount process keeps"
                  + " running to upload them")
              .formatted(bytesIn(journal), journal));
    }
    await(mounted, process, waitSecondsMax);
  }

  /**
   * Returns the journal's status. Also empty if the mount does not respond; the data then stays
   * safely in the journal.
   */
  private Optional<MountControlClient.BacklogStatus> journalStatus(Path mountPoint) {
    if (!isResponsive) {
      return Optional.empty();
    }
    try {
      return MountControlClient.containing(mountPoint).backlog();
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /** Reports data that the journal's disk has lost and that no mount can upload. */
  public static void reportDamage(MountControlClient.BacklogStatus staged) {
    staged
        .damaged()
        .forEach(damaged -> System.err.println("curvefs: " + TerminalEscaper.escape(damaged)));
  }

  /**
   * Waits before the unmount until the journal is uploaded, or the mount can never upload it.
   *
   * @return the last status that the mount reported
   */
  private MountControlClient.BacklogStatus awaitUpload(
      Path mountPoint, MountControlClient.BacklogStatus first)
      throws IOException, InterruptedException {
    long begun = System.nanoTime();
    long notice = begun + TimeUnit.SECONDS.toNanos(NOTICE_SECONDS);
    MountControlClient.BacklogStatus left = first;
    while (left.bytes() > 0 && permanentFailure.isEmpty()) {
      long now = System.nanoTime();
      if (now - begun > TimeUnit.SECONDS.toNanos(waitSecondsMax)) {
        throw new IOException(
            ("%s is still mounted: %s are not in the object store after %s s%s. Wait longer with"
                    + " --wait-max, or leave them in %s for the next mount on this host with --no-wait")
                .formatted(
                    mountPoint,
                    describe(left),
                    waitSecondsMax,
                    left.failure().isEmpty() ? "" : " (" + left.failure() + ")",
                    left.directory()));
      }
      if (now > notice) {
        notice = now + TimeUnit.SECONDS.toNanos(NOTICE_SECONDS);
        System.err.println("curvefs: uploading, " + describe(left) + " remain");
      }
      TimeUnit.MILLISECONDS.sleep(POLL_INTERVAL.toMillis());
      permanentFailure = MountControlClient.containing(mountPoint).permanentFailure();
      if (permanentFailure.isEmpty()) {
        left = refreshStatus(mountPoint, left);
      }
    }
    return left;
  }

  /**
   * Queries the journal's current status.
   *
   * @param before the previous status
   * @throws IOException if the mount has stopped responding; the one-line message includes the
   *     previous status
   */
  private static MountControlClient.BacklogStatus refreshStatus(
      Path mountPoint, MountControlClient.BacklogStatus before) throws IOException {
    try {
      return MountControlClient.containing(mountPoint).backlog().orElse(before);
    } catch (DeadMountException e) {
      throw e;
    } catch (IOException e) {
      throw new IOException(
          ("%s is still mounted: %s were not in the object store when it last responded"
                  + " (%s). Leave them in %s for the next mount on this host with --no-wait")
              .formatted(mountPoint, describe(before), e.getMessage(), before.directory()),
          e);
    }
  }

  private static String describe(MountControlClient.BacklogStatus staged) {
    return staged.files() + " files with " + staged.bytes() + " bytes";
  }

  /**
   * Returns the size of a journal in bytes.
   *
   * @throws IOException also if its disk is unresponsive
   */
  private static long bytesIn(Path journal) throws IOException {
    return AbandonableCallRunner.await(
        "the disk of write-back journal " + journal,
        AbandonableCallRunner.start(
            "writeback-look", () -> JournalSegmentDirectory.bytesIn(journal)),
        AbandonableCallRunner.RESPONSE_TIMEOUT);
  }

  /**
   * Reports the data that the process has left in its journals.
   *
   * @throws IOException if data is left and {@code --no-wait} was not given
   */
  private void reportRemainingData(Path mountPoint, List<Path> journals) throws IOException {
    long bytes = 0;
    StringJoiner directories = new StringJoiner(", ");
    for (Path journal : journals) {
      long own = bytesIn(journal);
      if (own > 0) {
        bytes += own;
        directories.add(journal.toString());
      }
    }
    if (bytes == 0) {
      return;
    }
    String left =
        ("%s bytes remain in %s; other hosts cannot read their files until the next mount of this file"
                    + " system on this host has uploaded them")
                .formatted(bytes, directories)
            + permanentFailure.map(cause -> ". This mount could not, because " + cause).orElse("");
    if (!noWait) {
      throw new IOException(mountPoint + " is unmounted, but " + left);
    }
    System.err.println("curvefs: " + left);
  }

  /**
   * Returns the process that serves the mount, or empty if it cannot be determined. During a
   * metaserver outage the mount fails every control request although it is still alive.
   *
   * @throws DeadMountException if no process serves the mount
   */
  private Optional<ProcessHandle> process(Path mountPoint) throws DeadMountException {
    try {
      long pid = MountControlClient.containing(mountPoint).pid();
      isResponsive = true;
      return ProcessHandle.of(pid);
    } catch (DeadMountException e) {
      throw e;
    } catch (IOException e) {
      System.err.println("curvefs: " + e.getMessage() + "; unmounting anyway");
      return MountProcessFinder.of(mountPoint);
    }
  }

  /** A supervisor keeps waiting for a worker that has exited but has threads in a hung disk. */
  private static boolean hasExitedWorker(ProcessHandle process) {
    return process
        .children()
        .anyMatch(
            child -> MountSupervisor.of(child).isPresent() && MountProcessFinder.hasExited(child));
  }

  private static void await(MountTable.MountEntry mounted, ProcessHandle process, int secondsMax)
      throws IOException {
    for (int waited = 0; waited < secondsMax; waited += NOTICE_SECONDS) {
      Duration interval = Duration.ofSeconds(Math.min(NOTICE_SECONDS, secondsMax - waited));
      if (ProcessExitWaiter.await(process, interval)
          || MountProcessFinder.hasExited(process)
          || hasExitedWorker(process)) {
        return;
      }
      MountTable.RemainingMount other = MountTable.elsewhere(mounted).orElse(null);
      if (other != null) {
        throw new IOException(
            ("%s is unmounted, but it is still mounted on %s for process %s, perhaps in a"
                    + " container: the mount process %s exits when that mount is gone")
                .formatted(mounted.point(), other.point(), other.process().pid(), process.pid()));
      }
      reportStillWriting(process);
    }
    throw new IOException(
        "process %s has not exited within %s s: its log shows what it is waiting for"
            .formatted(process.pid(), secondsMax));
  }
}
