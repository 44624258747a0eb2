package io.curvefs.e2e.volume.crash;

import static io.curvefs.tools.bench.BenchDataGenerator.PIECE_BYTES;

import io.curvefs.client.process.ProcessExitWaiter;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.tools.bench.BenchDataGenerator;
import io.curvefs.tools.bench.ParallelRunner;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;

/** Repeatedly fills the volume to the last block and deletes a random half of the files. */
final class VolumeFillScenario {
  private static final String DIRECTORY = "fill";

  /** Enough directories to spread over many partitions, so that every Raft group has some. */
  private static final int DIRECTORIES = 24;

  private static final int THREADS = 4;
  private static final int BYTES_MIN = 4 << 10;
  private static final int SIZES_LOG = 11; // 4 KiB to 4 MiB
  private static final int MIXED_BLOCKS_MAX = 4096;
  private static final int KILL_PAUSE_MILLIS = 1_500;
  private static final int RETRY_MAX = 100;
  private static final long RETRY_MILLIS = 100;

  private final CrashTestOptions options;
  private final CrashTestCluster cluster;
  private final List<CrashTestMount> mounts;
  private final BlockAccountingChecker checks;
  private final CrashTestCounters findings;
  private final ParallelRunner workers;
  private final Random random;
  private final AtomicLong nextFile = new AtomicLong();

  /** The synced length of each file, by file number. */
  private final Map<Long, Long> files = new ConcurrentSkipListMap<>();

  VolumeFillScenario(
      CrashTestOptions options,
      CrashTestCluster cluster,
      List<CrashTestMount> mounts,
      BlockAccountingChecker checks,
      CrashTestCounters findings,
      ParallelRunner workers) {
    this.options = options;
    this.cluster = cluster;
    this.mounts = mounts;
    this.checks = checks;
    this.findings = findings;
    this.workers = workers;
    this.random = new Random(options.seed());
  }

  void setUp() throws IOException {
    for (int i = 0; i < DIRECTORIES; i++) {
      Files.createDirectories(mounts.get(0).root().resolve(DIRECTORY).resolve(Integer.toString(i)));
    }
  }

  /** Fills the volume to its last block while processes are killed, then verifies all files. */
  void fill(String name, CrashInjector killers, int kills) throws IOException {
    write(
        THREADS,
        member -> fillOnce(member, new Random(options.seed() + nextFile.get() * THREADS + member)),
        killers,
        kills);
    checks.awaitSettled("when " + name + " is full");
    fillRemainingBlocks(killers);
    findings.log("%s: %d files fill the volume; reading them".formatted(name, files.size()));
    BlockUsageTotals full =
        checks.checkUsedMatchesFiles(mounts.get(0), "when " + name + " is full");
    findings.freeBlocksWhenFull.accumulateAndGet(full.free(), Math::max);
    if (full.free() > 0) {
      findings.log(
          "%s: all files fail with ENOSPC although %d blocks are free"
              .formatted(name, full.free()));
    }
    checks.fsck("when " + name + " is full");
    verify();
  }

  /**
   * Runs concurrent writers while processes are killed. After the planned kills, keeps crashing
   * metaservers until the writers finish, to cover the loans between Raft groups that occur when
   * space is scarce.
   */
  private void write(int writers, ParallelRunner.WorkerTask work, CrashInjector killers, int kills)
      throws IOException {
    AtomicInteger writing = new AtomicInteger(writers);
    workers.run(
        writers + CrashInjector.THREADS,
        member -> {
          int killer = member - writers;
          if (killer < 0) {
            try {
              work.run(member);
            } finally {
              writing.decrementAndGet();
            }
            return;
          }
          killers.run(killer, kills, KILL_PAUSE_MILLIS);
          if (killer == CrashInjector.SERVERS) {
            killers.crashWhile(killer, () -> writing.get() > 0);
          }
        });
  }

  void delete(int percent) throws IOException {
    List<Long> doomed = new ArrayList<>(files.keySet());
    Collections.shuffle(doomed, random);
    workers.processAll(THREADS, doomed.subList(0, doomed.size() * percent / 100), this::delete);
  }

  /** Writes files of 4 KiB to 16 MiB while processes are killed, until all files have this size. */
  void growTo(long bytes, CrashInjector killers, int kills) throws IOException {
    AtomicLong missing = new AtomicLong(bytes - bytes());
    workers.run(
        THREADS + CrashInjector.THREADS,
        member -> {
          if (member >= THREADS) {
            killers.run(member - THREADS, kills, KILL_PAUSE_MILLIS);
            return;
          }
          BenchDataGenerator content = new BenchDataGenerator(options.seed(), PIECE_BYTES);
          while (true) {
            long wanted = BYTES_MIN * (long) Math.pow(MIXED_BLOCKS_MAX, random.nextDouble());
            long length = Math.min(wanted, missing.getAndAdd(-wanted));
            if (length <= 0) {
              return;
            }
            if (write(member % mounts.size(), nextFile.getAndIncrement(), length, content)
                != WriteOutcome.WRITTEN) {
              throw new IOException("ENOSPC although the volume is not full: " + cluster.space());
            }
          }
        });
  }

  /** Deletes random files, and truncates every fourth instead, until all have at most this size. */
  void shrinkTo(long bytes) throws IOException {
    while (bytes() > bytes) {
      long file = List.copyOf(files.keySet()).get(random.nextInt(files.size()));
      int mount = random.nextInt(mounts.size());
      if (random.nextInt(4) > 0) {
        delete(mount, file);
        continue;
      }
      long length = (long) (files.get(file) * random.nextDouble()) / BYTES_MIN * BYTES_MIN;
      try (SyscallFile out = SyscallFile.open(path(mount, file))) {
        out.truncate(length);
      }
      files.put(file, length);
    }
  }

  long bytes() {
    return files.values().stream().mapToLong(Long::longValue).sum();
  }

  /** Deletes all files and checks that the backing files release the space too. */
  void deleteAll(String name) throws IOException {
    long used = cluster.space().used();
    long backing = cluster.backingBytes();
    delete(100);
    long freed =
        used
            - checks
                .checkUsedMatchesFiles(mounts.get(0), "when all of " + name + " is deleted")
                .used();
    checks.fsck("when all of " + name + " is deleted");
    long shrunk = backing - cluster.backingBytes();
    findings.filesBytesFreed.addAndGet(freed * BYTES_MIN);
    findings.backingBytesFreed.addAndGet(shrunk);
    findings.log(
        "%s: of %d MiB deleted the backing file lost %d MiB"
            .formatted(name, (freed * BYTES_MIN) >> 20, shrunk >> 20));
  }

  private Path path(int mount, long file) {
    return mounts
        .get(mount)
        .root()
        .resolve(DIRECTORY)
        .resolve(Long.toString(file % DIRECTORIES))
        .resolve("f" + file);
  }

  /** Writes files until one does not fit. */
  private void fillOnce(int member, Random random) throws IOException {
    BenchDataGenerator content = new BenchDataGenerator(options.seed(), PIECE_BYTES);
    WriteOutcome outcome = WriteOutcome.WRITTEN;
    while (outcome == WriteOutcome.WRITTEN) {
      long file = nextFile.getAndIncrement();
      outcome = write(member % mounts.size(), file, anyLength(random), content);
    }
  }

  /**
   * Writes files into each directory until no further block can be allocated. Directories are
   * filled in parallel, because each waits before ENOSPC is final. Much space may have been
   * recovered from mounts killed during {@link #fillOnce}.
   */
  private void fillRemainingBlocks(CrashInjector killers) throws IOException {
    AtomicBoolean scarce = new AtomicBoolean();
    nextFile.updateAndGet(next -> next + DIRECTORIES - next % DIRECTORIES);
    write(DIRECTORIES, directory -> fillRemainingBlocks(directory, scarce), killers, 0);
  }

  /**
   * Fills one directory.
   *
   * @param scarce set once a file has failed to fit in any directory
   */
  private void fillRemainingBlocks(int directory, AtomicBoolean scarce) throws IOException {
    BenchDataGenerator content = new BenchDataGenerator(options.seed(), PIECE_BYTES);
    Random random = new Random(options.seed() - directory);
    WriteOutcome outcome = WriteOutcome.WRITTEN;
    while (outcome != WriteOutcome.NOTHING) {
      long file = nextFile.getAndAdd(DIRECTORIES) + directory;
      long length = scarce.get() ? BYTES_MIN : anyLength(random);
      outcome = write(directory % mounts.size(), file, length, content);
      if (outcome != WriteOutcome.WRITTEN) {
        scarce.set(true);
      }
    }
  }

  private static long anyLength(Random random) {
    return (long) BYTES_MIN << random.nextInt(SIZES_LOG);
  }

  private enum WriteOutcome {
    WRITTEN,
    FULL,
    NOTHING
  }

  /** Writes a file of the given length, or as much as fits. Retries if the mount dies. */
  private WriteOutcome write(int mount, long file, long length, BenchDataGenerator content)
      throws IOException {
    for (int tries = 0; ; tries++) {
      mounts.get(mount).awaitAlive();
      long written = 0;
      try (SyscallFile out = SyscallFile.create(path(mount, file))) {
        out.truncate(0); // discard data from an attempt during which the mount died
        boolean full = false;
        while (written < length && !full) {
          long pieceEnd = written - written % PIECE_BYTES + PIECE_BYTES;
          ByteBuffer piece =
              content.piece(file, written, (int) (Math.min(pieceEnd, length) - written));
          byte[] bytes = new byte[piece.remaining()];
          piece.get(bytes);
          try {
            written += out.write(bytes, written);
          } catch (SystemCallException e) {
            if (e.errno() != Errno.ENOSPC) {
              throw e;
            }
            full = true;
          }
        }
        out.sync();
        files.put(file, written);
        findings.changes.incrementAndGet();
        return !full
            ? WriteOutcome.WRITTEN
            : written > 0 ? WriteOutcome.FULL : WriteOutcome.NOTHING;
      } catch (IOException e) {
        findings.failedCalls.incrementAndGet();
        if (tries == RETRY_MAX) {
          throw e;
        }
        ProcessExitWaiter.pause(RETRY_MILLIS); // a dying process outlives its mount briefly
      }
    }
  }

  /** Verifies every file, using a different mount than the one that wrote it. */
  void verify() throws IOException {
    for (CrashTestMount mount : mounts) {
      mount.dropCaches();
    }
    List<BenchDataGenerator> contents =
        BenchDataGenerator.forThreads(THREADS, options.seed(), PIECE_BYTES);
    workers.processAll(
        THREADS,
        List.copyOf(files.entrySet()),
        (member, file) ->
            verify(member % mounts.size(), file.getKey(), file.getValue(), contents.get(member)));
  }

  private void verify(int mount, long file, long length, BenchDataGenerator content)
      throws IOException {
    byte[] actual;
    try (SyscallFile in = SyscallFile.open(path(mount, file))) {
      actual = in.readAll();
    }
    long wrong = Math.abs(actual.length - length);
    for (int at = 0; at < Math.min(length, actual.length); at += PIECE_BYTES) {
      int count = (int) Math.min(PIECE_BYTES, Math.min(length, actual.length) - at);
      ByteBuffer piece = content.piece(file, at, (count + 4095) / 4096 * 4096);
      for (int i = 0; i < count; i++) {
        wrong += piece.get() == actual[at + i] ? 0 : 1;
      }
    }
    findings.wrongBytes(wrong, "file " + file + " of the fill");
    findings.verified.incrementAndGet();
  }

  private void delete(int member, long file) throws IOException {
    try {
      Files.delete(path(member % mounts.size(), file));
    } catch (NoSuchFileException e) {
      findings.log("LOST: file " + file + " of the fill");
      findings.wrongBytes.incrementAndGet();
    }
    files.remove(file);
  }
}
