package io.curvefs.e2e.volume.crash;

import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.runtime.libc.Errno;
import java.io.IOException;
import java.nio.file.AtomicMoveNotSupportedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * Changes the files of a directory at random and models their expected contents. Thread-safe:
 * verification waits for the current change to finish.
 */
final class RandomFileMutator {
  private static final int FILES_MAX = 12;
  private static final int LENGTH_MAX = 3 << 20;
  private static final int TRANSFER_MAX = 300 << 10;
  private static final int CHANGES_MAX = 6;
  private static final int RETRY_MAX = 100;
  private static final long RETRY_MILLIS = 100;

  private final String directory;
  private final List<CrashTestMount> mounts;
  private final CrashTestCounters findings;
  private final Random random;
  private final Map<String, ExpectedFileContents> files = new TreeMap<>();

  /** A fair lock, because back-to-back changes would otherwise starve verification. */
  private final ReentrantLock lock = new ReentrantLock(true);

  /** The current operation, recorded in case a call fails. */
  private String currentOperation = "";

  private @Nullable PendingRename pendingRename;

  private record PendingRename(String from, String to) {}

  /**
   * @param mounts the mounts, of which one is picked at random for each operation
   */
  RandomFileMutator(
      String directory, List<CrashTestMount> mounts, CrashTestCounters findings, Random random) {
    this.directory = directory;
    this.mounts = mounts;
    this.findings = findings;
    this.random = random;
  }

  void setUp() throws IOException {
    for (int i = 0; i < 2; i++) {
      Files.createDirectories(mounts.get(0).root().resolve(directory).resolve("d" + i));
    }
  }

  @FunctionalInterface
  private interface MountOperation {
    void run(CrashTestMount mount) throws IOException;
  }

  /** Runs the operation through a random mount, and resynchronizes the model if it fails. */
  private void runOnRandomMount(MountOperation work) throws IOException {
    lock.lock();
    try {
      CrashTestMount mount = mounts.get(random.nextInt(mounts.size()));
      mount.awaitAlive();
      try {
        work.run(mount);
      } catch (IOException e) {
        findings.failedCalls.incrementAndGet();
        resyncWithRetry(mount, e);
      }
    } finally {
      lock.unlock();
    }
  }

  /** Makes one random change: unlinks, renames or modifies a file. */
  void change() throws IOException {
    runOnRandomMount(this::changeOne);
  }

  private void changeOne(CrashTestMount mount) throws IOException {
    try {
      switch (random.nextInt(10)) {
        case 0 -> unlink(mount);
        case 1 -> rename(mount);
        default -> modifyFile(mount);
      }
      findings.changes.incrementAndGet();
    } catch (SystemCallException e) {
      // ENOSPC is expected: blocks reserved by killed mounts may not have been released yet.
      if (e.errno() != Errno.ENOSPC) {
        throw e;
      }
    }
  }

  private Path path(CrashTestMount mount, String name) {
    return mount.root().resolve(directory).resolve(name);
  }

  private String anyName() {
    return "d" + random.nextInt(2) + "/f" + random.nextInt(FILES_MAX / 2);
  }

  private String anyFile() {
    List<String> names = new ArrayList<>(files.keySet());
    return names.isEmpty() ? anyName() : names.get(random.nextInt(names.size()));
  }

  private void unlink(CrashTestMount mount) throws IOException {
    String name = anyFile();
    if (!files.containsKey(name)) {
      return;
    }
    currentOperation = "unlink " + name;
    if (random.nextBoolean()) {
      Files.delete(path(mount, name));
      files.remove(name);
    } else {
      // Unlink the file while it is open, then write to it.
      try (SyscallFile file = SyscallFile.open(path(mount, name))) {
        Files.delete(path(mount, name));
        files.remove(name);
        byte[] bytes = new byte[1 + random.nextInt(TRANSFER_MAX)];
        file.write(bytes, random.nextInt(LENGTH_MAX - TRANSFER_MAX));
      }
    }
  }

  private void rename(CrashTestMount mount) throws IOException {
    String from = anyFile();
    String to = anyName();
    ExpectedFileContents model = files.get(from);
    if (model == null || from.equals(to)) {
      return;
    }
    currentOperation = "rename " + from + " to " + to;
    pendingRename = new PendingRename(from, to);
    try {
      Files.move(path(mount, from), path(mount, to), StandardCopyOption.ATOMIC_MOVE);
    } catch (AtomicMoveNotSupportedException e) {
      throw new IOException("rename between directories is refused", e);
    }
    pendingRename = null;
    files.remove(from);
    files.put(to, model);
  }

  private void modifyFile(CrashTestMount mount) throws IOException {
    String name = anyName();
    currentOperation = "open " + name;
    boolean isNew = !files.containsKey(name);
    ExpectedFileContents model = files.computeIfAbsent(name, n -> new ExpectedFileContents());
    try (SyscallFile file =
        isNew ? SyscallFile.create(path(mount, name)) : SyscallFile.open(path(mount, name))) {
      for (int i = random.nextInt(CHANGES_MAX); i >= 0; i--) {
        change(file, model, name);
      }
      if (random.nextInt(3) != 0) {
        sync(file, model, name);
      }
    }
    model.markSynced(); // close(2) makes the data durable
    if (random.nextInt(4) == 0) {
      CrashTestMount reader = mounts.get(random.nextInt(mounts.size()));
      reader.awaitAlive();
      if (random.nextInt(8) == 0) {
        reader.dropCaches();
      }
      currentOperation = "read " + name;
      try (SyscallFile file = SyscallFile.open(path(reader, name))) {
        read(file, model, name);
      }
    }
  }

  private void change(SyscallFile file, ExpectedFileContents model, String name)
      throws IOException {
    switch (random.nextInt(10)) {
      case 0 -> {
        int length = random.nextInt(LENGTH_MAX);
        currentOperation = "truncate " + name + " from " + model.length() + " to " + length;
        boolean done = false;
        try {
          file.truncate(length);
          done = true;
        } finally {
          model.truncate(length, done);
        }
      }
      case 1 -> punch(file, model, name);
      case 2 -> read(file, model, name);
      case 3 -> sync(file, model, name);
      default -> write(file, model, name);
    }
  }

  private void write(SyscallFile file, ExpectedFileContents model, String name) throws IOException {
    byte[] bytes = new byte[1 + random.nextInt(TRANSFER_MAX)];
    random.nextBytes(bytes);
    int limit = random.nextInt(3) == 0 ? LENGTH_MAX : Math.max(TRANSFER_MAX + 1, model.length());
    int offset = random.nextInt(limit - TRANSFER_MAX);
    currentOperation = "write " + bytes.length + " at " + offset + " of " + name;
    int done = 0;
    try {
      done = file.write(bytes, offset);
    } finally {
      model.write(offset, bytes, done);
    }
  }

  private void punch(SyscallFile file, ExpectedFileContents model, String name) throws IOException {
    int offset = random.nextInt(LENGTH_MAX);
    int length = 1 + random.nextInt(TRANSFER_MAX);
    currentOperation = "punch " + length + " at " + offset + " of " + name;
    boolean done = false;
    boolean possible = true;
    try {
      file.punch(offset, length);
      done = true;
      findings.punches.incrementAndGet();
    } catch (SystemCallException e) {
      possible = e.errno() != Errno.EOPNOTSUPP;
      if (possible) {
        throw e;
      }
    } finally {
      if (possible) {
        model.punch(offset, length, done);
      }
    }
  }

  private void sync(SyscallFile file, ExpectedFileContents model, String name) throws IOException {
    currentOperation = "fsync " + name;
    file.sync();
    model.markSynced();
  }

  private void read(SyscallFile file, ExpectedFileContents model, String name) throws IOException {
    currentOperation = "read " + name;
    byte[] actual = file.readAll();
    findings.wrongBytes(model.countWrongBytes(actual), directory + "/" + name);
    findings.verified.incrementAndGet();
  }

  /**
   * Resynchronizes the model after a failed call. Only synced data is guaranteed, so the actual
   * state is checked and becomes the expected state.
   */
  private void resyncWithRetry(CrashTestMount mount, IOException cause) throws IOException {
    IOException last = cause;
    for (int tries = 0; tries < RETRY_MAX; tries++) {
      mount.awaitAlive();
      if (tries > 0) {
        ProcessExitWaiter.pause(RETRY_MILLIS);
      }
      try {
        resyncModel(mount);
        return;
      } catch (IOException e) {
        last = e;
      }
    }
    last.addSuppressed(cause);
    throw new IOException(directory + ": " + currentOperation + ": " + last.getMessage(), last);
  }

  private void resyncModel(CrashTestMount mount) throws IOException {
    Set<String> names = new HashSet<>();
    for (int i = 0; i < 2; i++) {
      try (DirectoryStream<Path> there = Files.newDirectoryStream(path(mount, "d" + i))) {
        for (Path name : there) {
          names.add("d" + i + "/" + name.getFileName());
        }
      } catch (DirectoryIteratorException e) {
        throw e.getCause();
      }
    }
    Map<String, byte[]> contents = new TreeMap<>();
    for (String name : names) {
      try (SyscallFile file = SyscallFile.open(path(mount, name))) {
        contents.put(name, file.readAll());
      }
    }
    reconcileNames(names);
    for (Map.Entry<String, byte[]> entry : contents.entrySet()) {
      String name = entry.getKey();
      byte[] actual = entry.getValue();
      ExpectedFileContents model = files.get(name);
      if (model == null) {
        findings.wrongBytes(Math.max(1, actual.length), directory + "/" + name + ": unexpected");
        model = new ExpectedFileContents();
        files.put(name, model);
        model.countWrongBytesAfterCrash(actual);
      } else {
        findings.wrongBytes(
            model.countWrongBytesAfterCrash(actual),
            directory + "/" + name + " after a crash in: " + currentOperation);
      }
    }
    findings.verified.addAndGet(names.size());
  }

  /**
   * Determines whether an interrupted rename, unlink or create took effect, and reports lost files.
   */
  private void reconcileNames(Set<String> names) {
    PendingRename begun = pendingRename;
    pendingRename = null;
    if (begun != null && !names.contains(begun.from)) {
      ExpectedFileContents moved = files.remove(begun.from);
      if (moved != null) {
        files.put(begun.to, moved);
      }
    }

    for (String name : List.copyOf(files.keySet())) {
      if (names.contains(name)) {
        continue;
      }
      ExpectedFileContents model = files.remove(name);
      boolean mayBeAbsent =
          currentOperation.equals("unlink " + name)
              || (currentOperation.equals("open " + name) && model.length() == 0);
      if (!mayBeAbsent) {
        findings.wrongBytes(
            Math.max(1, model.length()), directory + "/" + name + ": lost in " + currentOperation);
      }
    }
  }

  /**
   * Verifies every file between two changes. Each change ends with a close, so its data is durable.
   */
  void verify() throws IOException {
    runOnRandomMount(this::readAll);
  }

  /** Verifies all files a final time through every mount. The caller removes them. */
  void verifyFinalState() throws IOException {
    for (CrashTestMount mount : mounts) {
      mount.dropCaches();
      readAll(mount);
    }
  }

  private void readAll(CrashTestMount mount) throws IOException {
    for (Map.Entry<String, ExpectedFileContents> entry : files.entrySet()) {
      try (SyscallFile file = SyscallFile.open(path(mount, entry.getKey()))) {
        read(file, entry.getValue(), entry.getKey());
      }
    }
  }
}
