package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.Workload;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Hosts take turns to write, extend, truncate and map small files through their kernels, while
 * programs on all hosts read them with read, sendfile and mappings. Checks close-to-open
 * consistency: no stale length or page, no zeros in place of data, and no lost mapped write.
 */
public final class PageCacheWorkload implements Workload {
  private static final int FILES = 2;
  private static final int LENGTH_MAX = 8 * PAGE;
  private static final int READ_BYTES = 2 * LENGTH_MAX;

  private final Scenario scenario;
  private final Simulation simulation;
  private final Programs programs;
  private final List<SharedFile> files = new ArrayList<>();
  private int fills;

  private static final class SharedFile {
    final FileHistory history;
    @Nullable SimulatedProcess writer;

    /** After a failed change, which may take effect at any time, another file replaces it. */
    boolean hasFailed;

    SharedFile(FileHistory history) {
      this.history = history;
    }

    boolean isUncertain() {
      return hasFailed || (writer != null && !writer.isAlive());
    }
  }

  public PageCacheWorkload(Scenario scenario) {
    this.scenario = scenario;
    simulation = scenario.simulation();
    programs = new Programs(scenario, "pagecache");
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

  private void takeTurn(SimulatedMount host) throws IOException {
    files.removeIf(SharedFile::isUncertain);
    if (files.size() < FILES) {
      files.add(new SharedFile(new FileHistory(programs.createFile(host))));
    }
    SharedFile file = files.get(simulation.random().nextInt(files.size()));
    if (file.writer != null || file.hasFailed) {
      read(host, file);
      return;
    }
    file.writer = host.process();
    boolean isFollowed = simulation.chance(0.3);
    for (int i = 0; isFollowed && i < 2; i++) {
      programs.startOnHosts(0.7, follower -> follow(follower, file));
    }
    try {
      for (int left = simulation.random().nextInt(1, 5); left > 0; left--) {
        programs.startOnHosts(0.2, reader -> read(reader, file));
        change(host, file.history, isFollowed);
        file.history.acknowledge();
        programs.startOnHosts(isFollowed ? 0.2 : 0.6, reader -> read(reader, file));
        programs.think(host, Duration.ofMillis(isFollowed ? 1000 : 200));
      }
    } catch (IOException e) {
      file.hasFailed = true;
      throw e;
    }
    file.writer = null;
  }

  private void change(SimulatedMount host, FileHistory file, boolean prefersGrowth)
      throws IOException {
    int choice = prefersGrowth && simulation.chance(0.8) ? 0 : simulation.random().nextInt(10);
    if (choice >= 7 && file.length() > 0) {
      writeMapped(host, file);
      return;
    }
    try (Descriptor descriptor = programs.open(host, file.inode, Flags.O_RDWR)) {
      if (choice == 5 || file.length() >= LENGTH_MAX) {
        int length = simulation.chance(0.3) ? 0 : simulation.random().nextInt(LENGTH_MAX);
        file.truncate(length);
        descriptor.ftruncate(length);
        simulation.count("pagecache.truncated");
      } else {
        int offset = choice < 3 ? file.length() : simulation.random().nextInt(file.length() + 1);
        byte[] bytes = fill(programs.size(3 * PAGE));
        file.write(offset, bytes);
        descriptor.pwrite(offset, bytes);
      }
    }
  }

  /** Returns bytes that are not zero, and differ from those of the last hundred writes. */
  private byte[] fill(int length) {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) (1 + fills++ % 127));
    return bytes;
  }

  /** munmap(2) reports no errors, so during faults only msync or close acknowledges the data. */
  private void writeMapped(SimulatedMount host, FileHistory file) throws IOException {
    boolean endsWithUnmap = scenario.isHealthy();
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
    int atOpen = file.history.acknowledged();
    try (Descriptor descriptor = programs.open(host, file.history.inode, Flags.O_RDONLY)) {
      int choice = simulation.random().nextInt(descriptor.isDirect ? 2 : 3);
      if (choice == 0) {
        check(file, "read", atOpen, 0, READ_BYTES, descriptor.pread(0, READ_BYTES));
      } else if (choice == 1) {
        check(file, "sendfile", atOpen, 0, READ_BYTES, descriptor.sendfile(0, READ_BYTES));
      } else {
        int length = file.history.lengthOf(atOpen);
        try (Descriptor.Mapping mapping = descriptor.mmap()) {
          check(file, "mapping", atOpen, 0, length, mapping.load(0, length));
        }
      }
    }
  }

  /** Polls the end of a file as tail -f does, for longer than its attributes are cached. */
  private void follow(SimulatedMount host, SharedFile file) throws IOException {
    int atOpen = file.history.acknowledged();
    try (Descriptor descriptor = programs.open(host, file.history.inode, Flags.O_RDONLY)) {
      long end = simulation.nanos() + Duration.ofSeconds(2).toNanos();
      for (int offset = 0; simulation.nanos() < end; programs.think(host, Duration.ofMillis(400))) {
        byte[] read = descriptor.pread(offset, READ_BYTES);
        check(file, "follower", atOpen, offset, READ_BYTES, read);
        offset = Math.max(0, offset + read.length - 1);
      }
    }
  }

  private void check(SharedFile file, String call, int atOpen, int offset, int count, byte[] read) {
    if (!file.isUncertain()) {
      file.history.check(call, atOpen, offset, count, read);
      simulation.count("pagecache." + call);
    }
  }

  @Override
  public void check() throws Exception {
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
