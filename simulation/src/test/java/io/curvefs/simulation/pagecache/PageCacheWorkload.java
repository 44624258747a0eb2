package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.pagecache.FileHistory.Oldest;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Hosts take turns to write, extend, truncate and map small files through their kernels, while
 * programs on all hosts read them with read, sendfile and mappings. Some programs keep a file open
 * across many turns, and take turns of their own through that descriptor.
 *
 * <p>Checks that an open sees what was closed before it, and a read what {@link SyncedVersions}
 * requires: no stale length or page, no zeros in place of data, and no lost mapped write.
 */
public final class PageCacheWorkload implements ProgramWorkload {
  private static final int FILES = 2;
  private static final int LENGTH_MAX = 8 * PAGE;
  private static final int READ_BYTES = 2 * LENGTH_MAX;
  private static final int HOLDERS_MAX = 3;
  private static final Duration HOLD_MAX = Duration.ofSeconds(90);

  private final Testbed testbed;
  private final Simulation simulation;
  private final Programs programs;
  private final List<SharedFile> files = new ArrayList<>();
  private int fills;
  private boolean isEnding;

  private final class SharedFile {
    final FileHistory history;
    final SyncedVersions synced;

    /** The host of each reader and holder. */
    final List<SimulatedProcess> readers = new ArrayList<>();

    CompletableFuture<Boolean> nextSync = new CompletableFuture<>();
    @Nullable SimulatedMount writer;
    int lateWritesBefore;

    /** After a failed change, which may take effect at any time, another file replaces it. */
    boolean hasFailed;

    SharedFile(InodeId inode) {
      history = new FileHistory(inode);
      synced = new SyncedVersions(testbed, inode);
    }

    boolean isFree() {
      return writer == null && !hasFailed;
    }

    boolean isUncertain() {
      return hasFailed
          || (writer != null
              && (!writer.process().isAlive() || testbed.lateWrites(writer) > lateWritesBefore));
    }

    long readerCount() {
      return readers.stream().filter(SimulatedProcess::isAlive).count();
    }

    /** Runs the program as the file's only writer. */
    void inTurn(SimulatedMount host, Programs.Program program) throws IOException {
      writer = host;
      lateWritesBefore = testbed.lateWrites(host);
      try {
        program.run(host);
      } catch (IOException e) {
        hasFailed = true;
        throw e;
      }
      hasFailed = isUncertain();
      writer = null;
    }

    void onSynced(long changedAt) {
      simulation.trace(() -> "SYNCED version " + history.latest() + " of " + history.inode);
      history.acknowledge();
      synced.onSynced(history.latest(), changedAt);
      CompletableFuture<Boolean> reached = nextSync;
      nextSync = new CompletableFuture<>();
      reached.complete(true);
    }
  }

  /** A program's descriptor and its mapping, which stay open across other programs' changes. */
  private final class Reader implements AutoCloseable {
    final SimulatedMount host;
    final SharedFile file;
    final int atOpen;
    final Descriptor descriptor;
    Descriptor.@Nullable Mapping mapping;

    Reader(SimulatedMount host, SharedFile file, Flags flags) throws IOException {
      this.host = host;
      this.file = file;
      atOpen = file.history.acknowledged();
      file.readers.add(host.process());
      try {
        descriptor = programs.open(host, file.history.inode, flags);
      } catch (IOException e) {
        file.readers.remove(host.process());
        throw e;
      }
    }

    Oldest oldest() {
      return new Oldest(
          Math.max(atOpen, file.synced.oldestFor(host)),
          Math.max(atOpen, file.synced.oldestLengthFor(host)));
    }

    Descriptor.Mapping mapping() throws IOException {
      if (mapping == null) {
        mapping = descriptor.mmap();
      }
      return mapping;
    }

    void readSomehow(int offset, int count) throws IOException {
      int choice = simulation.random().nextInt(descriptor.isDirect ? 2 : 3);
      Oldest oldest = oldest();
      if (choice == 0) {
        check("read", oldest, offset, count, descriptor.pread(offset, count));
      } else if (choice == 1) {
        check("sendfile", oldest, offset, count, descriptor.sendfile(offset, count));
      } else {
        check("mapping", oldest, offset, count, mapping().load(offset, count));
      }
    }

    void check(String call, Oldest oldest, int offset, int count, byte[] read) {
      if (file.isUncertain()) {
        return;
      }
      String where = "%s on %s, opened at version %d,".formatted(call, host.process(), atOpen);
      if (call.equals("mapping")) {
        file.history.checkMapped(where, oldest, offset, count, read);
      } else {
        file.history.check(where, oldest, offset, count, read);
      }
      simulation.count("pagecache." + call + (oldest.content() > atOpen ? "-after-sync" : ""));
    }

    @Override
    public void close() throws IOException {
      file.readers.remove(host.process());
      if (mapping != null) {
        mapping.close();
      }
      descriptor.close();
    }
  }

  public PageCacheWorkload(Testbed testbed) {
    this.testbed = testbed;
    simulation = testbed.cluster().simulation();
    programs = new Programs(testbed, "pagecache");
  }

  @Override
  public boolean toleratesLostData() {
    return false;
  }

  @Override
  public void setUp() throws IOException {
    programs.setUp();
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    return List.of(() -> programs.run(mount, this::takeTurn));
  }

  @Override
  public boolean isUsing(SimulatedMount mount) {
    return programs.areRunningOn(mount);
  }

  private void takeTurn(SimulatedMount host) throws IOException {
    files.removeIf(SharedFile::isUncertain);
    if (files.size() < FILES) {
      files.add(new SharedFile(programs.createFile(host)));
    }
    SharedFile file = files.get(simulation.random().nextInt(files.size()));
    if (file.readerCount() < HOLDERS_MAX) {
      programs.startOnHosts(0.3, holder -> hold(holder, file));
    }
    if (file.isFree()) {
      file.inTurn(host, writer -> changeRepeatedly(writer, file));
    } else {
      read(host, file);
    }
  }

  private void changeRepeatedly(SimulatedMount host, SharedFile file) throws IOException {
    boolean isFollowed = simulation.chance(0.3);
    for (int i = 0; isFollowed && i < 2; i++) {
      programs.startOnHosts(0.7, follower -> follow(follower, file));
    }
    for (int left = simulation.random().nextInt(1, 5); left > 0; left--) {
      programs.startOnHosts(0.2, reader -> read(reader, file));
      long start = simulation.nanos();
      boolean isSynced = change(host, file.history, isFollowed);
      file.history.acknowledge();
      boolean needsSync = !isSynced && file.readerCount() > 0;
      if (isSynced) {
        file.onSynced(start);
      }
      programs.startOnHosts(isFollowed ? 0.2 : 0.6, reader -> read(reader, file));
      programs.think(host, Duration.ofMillis(isFollowed ? 1000 : 200));
      if (needsSync) {
        try (Descriptor descriptor = programs.open(host, file.history.inode, Flags.O_RDWR)) {
          descriptor.fsync();
        }
        file.onSynced(start);
      }
    }
  }

  /** Returns false if the change ends with munmap, which only later opens must see. */
  private boolean change(SimulatedMount host, FileHistory file, boolean prefersGrowth)
      throws IOException {
    int choice = prefersGrowth && simulation.chance(0.8) ? 0 : simulation.random().nextInt(10);
    if (choice >= 7 && file.length() > 0) {
      return writeMapped(host, file);
    }
    try (Descriptor descriptor = programs.open(host, file.inode, Flags.O_RDWR)) {
      if (choice == 5 || file.length() >= LENGTH_MAX) {
        truncate(descriptor, file);
      } else {
        write(descriptor, file, choice < 3);
      }
    }
    return true;
  }

  private void truncate(Descriptor descriptor, FileHistory file) throws IOException {
    int length = simulation.chance(0.3) ? 0 : simulation.random().nextInt(LENGTH_MAX);
    file.truncate(length);
    descriptor.ftruncate(length);
    simulation.count("pagecache.truncated");
  }

  private void write(Descriptor descriptor, FileHistory file, boolean isAtEnd) throws IOException {
    int offset = isAtEnd ? file.length() : simulation.random().nextInt(file.length() + 1);
    byte[] bytes = fill(programs.size(3 * PAGE));
    file.write(offset, bytes);
    descriptor.pwrite(offset, bytes);
  }

  /** Returns bytes that are not zero, and differ from those of the last hundred writes. */
  private byte[] fill(int length) {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) (1 + fills++ % 127));
    return bytes;
  }

  /** munmap(2) reports no errors, so during faults only msync or close acknowledges the data. */
  private boolean writeMapped(SimulatedMount host, FileHistory file) throws IOException {
    boolean endsWithUnmap = testbed.isHealthy() && simulation.chance(0.7);
    if (endsWithUnmap || simulation.chance(0.5)) {
      Descriptor descriptor = programs.open(host, file.inode, Flags.O_RDWR);
      try (Descriptor.Mapping mapping = mapAndClose(descriptor)) {
        store(host, file, mapping);
        if (!endsWithUnmap) {
          mapping.msync();
        }
      }
      simulation.count(endsWithUnmap ? "pagecache.unmapped" : "pagecache.synced");
    } else {
      try (Descriptor descriptor = programs.open(host, file.inode, Flags.O_RDWR);
          Descriptor.Mapping mapping = descriptor.mmap()) {
        store(host, file, mapping);
      }
    }
    return !endsWithUnmap;
  }

  private static Descriptor.Mapping mapAndClose(Descriptor descriptor) throws IOException {
    Descriptor.Mapping mapping;
    try {
      mapping = descriptor.mmap();
    } catch (IOException e) {
      descriptor.close();
      throw e;
    }
    try {
      descriptor.close();
    } catch (IOException e) {
      mapping.close();
      throw e;
    }
    return mapping;
  }

  private void store(SimulatedMount host, FileHistory file, Descriptor.Mapping mapping)
      throws IOException {
    for (int left = simulation.random().nextInt(1, 4); left > 0; left--) {
      int offset = simulation.random().nextInt(file.length());
      byte[] bytes = fill(simulation.random().nextInt(1, file.length() - offset + 1));
      file.write(offset, bytes);
      programs.think(host, Duration.ofMillis(50));
      mapping.store(offset, bytes);
    }
  }

  private void read(SimulatedMount host, SharedFile file) throws IOException {
    try (Reader reader = new Reader(host, file, Flags.O_RDONLY)) {
      reader.readSomehow(0, READ_BYTES);
    }
  }

  /** Polls the end of a file as tail -f does, for longer than its attributes are cached. */
  private void follow(SimulatedMount host, SharedFile file) throws IOException {
    try (Reader reader = new Reader(host, file, Flags.O_RDONLY)) {
      long end = simulation.nanos() + Duration.ofSeconds(2).toNanos();
      for (int offset = 0; simulation.nanos() < end; programs.think(host, Duration.ofMillis(400))) {
        Oldest oldest = reader.oldest();
        byte[] read = reader.descriptor.pread(offset, READ_BYTES);
        reader.check("follower", oldest, offset, READ_BYTES, read);
        offset = Math.max(0, offset + read.length - 1);
      }
    }
  }

  /**
   * Keeps a file open, and reads it right after each sync. Half of the holders start with a part of
   * the file, so that their watches become narrow.
   */
  private void hold(SimulatedMount host, SharedFile file) throws IOException {
    Flags flags = simulation.chance(0.5) ? Flags.O_RDWR : Flags.O_RDONLY;
    long end = simulation.nanos() + simulation.between(Duration.ofSeconds(2), HOLD_MAX).toNanos();
    int offset = simulation.chance(0.5) ? 0 : simulation.random().nextInt(LENGTH_MAX);
    try (Reader reader = new Reader(host, file, flags)) {
      while (simulation.nanos() < end
          && !isEnding
          && !file.isUncertain()
          && testbed.mounts().contains(host)) {
        reader.readSomehow(offset, simulation.chance(0.7) ? READ_BYTES : programs.size(LENGTH_MAX));
        offset = simulation.chance(0.1) ? offset / 2 : offset;
        if (flags == Flags.O_RDWR
            && simulation.chance(0.3)
            && file.isFree()
            && reader.oldest().length() == file.history.latest()) {
          file.inTurn(host, writer -> changeThrough(reader));
        }
        SimulatedProcess process = host.process();
        process.join(process.completeOnTimeout(file.nextSync.copy(), false, Duration.ofSeconds(3)));
      }
    }
  }

  private void changeThrough(Reader holder) throws IOException {
    FileHistory file = holder.file.history;
    long start = simulation.nanos();
    int choice = simulation.random().nextInt(10);
    if (choice >= 6 && file.length() > 0 && !holder.descriptor.isDirect) {
      store(holder.host, file, holder.mapping());
      holder.mapping().msync();
    } else if (choice == 5 || file.length() >= LENGTH_MAX) {
      truncate(holder.descriptor, file);
    } else {
      write(holder.descriptor, file, choice < 2);
      holder.descriptor.fsync();
    }
    holder.file.onSynced(start);
    simulation.count("pagecache.changed-by-holder");
  }

  @Override
  public void check() throws Exception {
    isEnding = true;
    programs.awaitAll();
    for (SharedFile file : files) {
      programs.startOnHosts(1, reader -> read(reader, file));
    }
    programs.awaitAll();
  }

  @Override
  public void cleanUp() throws IOException {
    programs.cleanUp();
  }
}
