package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.pagecache.ByteModel.Write;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Programs on all hosts change one file at the same time, without locks. The file has a table of a
 * few pages, which they write and map, followed by a log, to which they append. The log begins in
 * the table's last page.
 *
 * <p>Checks that no host undoes another's writes: each byte of the table must have a value that
 * {@link ByteModel} allows, and the log the records that {@link LogModel} requires.
 */
public final class ConcurrentWriteWorkload implements ProgramWorkload {
  /** Each write to a file has its own value, so another file follows after so many. */
  private static final int VALUES = 256;

  private final Testbed testbed;
  private final Simulation simulation;
  private final Programs programs;
  private final List<SharedFile> files = new ArrayList<>();

  /** The random faults rarely end a session between a write and its sync, so one host stalls. */
  private boolean hasStalled;

  /** A program's use of a file. After a failure it never ends, because its data may stay dirty. */
  private final class Use {
    final SimulatedMount host;
    final int lateWritesBefore;
    final int lateArrivalsBefore;
    boolean hasEnded;

    Use(SimulatedMount host) {
      this.host = host;
      lateWritesBefore = testbed.lateWrites(host);
      lateArrivalsBefore = testbed.lateArrivals(host);
    }

    void endUnlessLate() {
      hasEnded = !hasLateArrival() && testbed.lateWrites(host) == lateWritesBefore;
    }

    boolean hasLateArrival() {
      return !hasEnded && testbed.lateArrivals(host) > lateArrivalsBefore;
    }
  }

  private final class SharedFile {
    final InodeId inode;
    final long tableStart = simulation.chance(0.7) ? 0 : ChunkLayout.CHUNK_BYTES - PAGE;
    final int tableBytes = simulation.random().nextInt(PAGE, 5 * PAGE);
    final ByteModel table = new ByteModel(tableBytes);
    final LogModel log;
    final SyncedVersions synced;
    final List<Descriptor> appenders = new ArrayList<>();
    final List<TableWriter> writers = new ArrayList<>();
    final List<Use> uses = new ArrayList<>();

    /** The table begins as a hole, or with data, in which case an early write has zeros. */
    final int firstValue = simulation.chance(0.5) ? 0 : -programs.size(30);

    int values;
    int lastAcknowledgement;
    int syncsBegun;
    int syncsEnded;

    SharedFile(InodeId inode) {
      this.inode = inode;
      log = new LogModel(inode, tableStart + tableBytes);
      synced = new SyncedVersions(testbed, inode);
    }

    byte[] nextValue(int count) {
      byte[] bytes = new byte[count];
      Arrays.fill(bytes, (byte) (firstValue + values++));
      return bytes;
    }

    /**
     * Whether a write in place may have undone later ones on a volume, which nothing can prevent.
     */
    boolean isUncertain() {
      return uses.stream().anyMatch(Use::hasLateArrival);
    }

    boolean takesWrites() {
      return values < VALUES && !isUncertain();
    }

    void use(SimulatedMount host, Programs.Program program) throws IOException {
      Use use = new Use(host);
      uses.add(use);
      program.run(host);
      use.endUnlessLate();
    }

    long usesBegun(SimulatedMount host) {
      return uses.stream().filter(use -> use.host.equals(host)).count();
    }

    long usesEnded(SimulatedMount host) {
      return uses.stream().filter(use -> use.host.equals(host) && use.hasEnded).count();
    }

    void checkTable(String reader, int seen, int offset, int count, byte[] read) {
      if (isUncertain()) {
        return;
      }
      String wrong =
          read.length < count
              ? "the table ends at " + (offset + read.length)
              : table.findWrongByte(seen, offset, read);
      if (wrong != null) {
        throw new AssertionError(
            "%s, in inode %s with its table at %d: %s".formatted(reader, inode, tableStart, wrong));
      }
      simulation.count("writers.checked");
    }
  }

  /** A writer's descriptor. Its fsync and close may publish any program's writes on its host. */
  private final class OpenFile implements AutoCloseable {
    final SharedFile file;
    final Descriptor descriptor;

    OpenFile(SimulatedMount host, SharedFile file, Flags flags) throws IOException {
      this.file = file;
      descriptor = programs.open(host, file.inode, flags);
    }

    void fsync() throws IOException {
      file.syncsBegun++;
      try {
        descriptor.fsync();
      } finally {
        file.syncsEnded++;
      }
    }

    @Override
    public void close() throws IOException {
      file.syncsBegun++;
      try {
        descriptor.close();
      } finally {
        file.syncsEnded++;
      }
    }
  }

  /** Changes and reads the table through one descriptor. Ends at its first error. */
  private final class TableWriter {
    final SimulatedMount host;
    final SharedFile file;
    final List<Write> unsynced = new ArrayList<>();
    final int atOpen;
    long changedAt;
    Descriptor.@Nullable Mapping mapping;
    int lastReadOffset;
    byte[] lastRead = {};

    TableWriter(SimulatedMount host, SharedFile file) {
      this.host = host;
      this.file = file;
      atOpen = file.table.now();
    }

    void run() throws IOException {
      file.writers.add(this);
      try (OpenFile open = new OpenFile(host, file, Flags.O_RDWR)) {
        boolean maps = !open.descriptor.isDirect && simulation.chance(0.5);
        try (Descriptor.Mapping mapped = maps ? open.descriptor.mmap() : null) {
          mapping = mapped;
          for (int left = programs.size(12); left > 0 && file.takesWrites(); left--) {
            step(open.descriptor);
            programs.think(host, Duration.ofSeconds(4));
            if (simulation.chance(0.3)) {
              open.fsync();
              acknowledge();
            }
          }
        }
      }
      acknowledge();
    }

    void step(Descriptor descriptor) throws IOException {
      int offset = simulation.random().nextInt(file.tableBytes);
      int count = Math.min(programs.size(3 * PAGE), file.tableBytes - offset);
      if (simulation.chance(0.25)) {
        read(descriptor, offset, count);
      } else if (mapping != null && simulation.chance(0.8)) {
        store(mapping, offset, count);
      } else if (lastRead.length > 0 && simulation.chance(0.4)) {
        restore(descriptor);
      } else if (simulation.chance(0.3)) {
        rewrite(descriptor, offset, count);
      } else {
        Write write = begin("write", offset, file.nextValue(count));
        write(descriptor, write);
        if (!hasStalled && testbed.hasFaults() && simulation.chance(0.1)) {
          hasStalled = true;
          programs.start(testbed.observer(), successor -> takeOver(successor, write));
        }
      }
    }

    /**
     * Stalls this host until it has lost its session, and replaces its unsynced write meanwhile.
     */
    void takeOver(SimulatedMount successor, Write stale) throws IOException {
      host.process().suspend();
      try {
        while (testbed.hasFaults() && !stale.hasSessionEnded()) {
          successor.process().pause(Duration.ofMillis(500));
        }
        if (!stale.hasSessionEnded() || !file.takesWrites()) {
          return;
        }
        TableWriter next = new TableWriter(successor, file);
        try (OpenFile open = new OpenFile(successor, file, Flags.O_RDWR)) {
          byte[] bytes = file.nextValue(stale.bytes.length);
          next.write(open.descriptor, next.begin("takeover", stale.offset, bytes));
        }
        next.acknowledge();
        simulation.count("writers.taken-over");
      } finally {
        host.process().resume();
      }
      for (int i = 0; i < 3; i++) {
        successor.process().pause(Duration.ofSeconds(2));
        ConcurrentWriteWorkload.this.read(successor, file, false);
      }
    }

    int seen() {
      return Math.max(atOpen, file.synced.oldestFor(host));
    }

    void read(Descriptor descriptor, int offset, int count) throws IOException {
      int seen = seen();
      long at = file.tableStart + offset;
      lastRead = mapping != null ? mapping.load(at, count) : descriptor.pread(at, count);
      lastReadOffset = offset;
      file.checkTable("a writer on " + host.process(), seen, offset, count, lastRead);
    }

    /** A host that does not merge bytes may undo the rest of a page, so it spares the log's. */
    void store(Descriptor.Mapping mapped, int offset, int count) throws IOException {
      boolean merges = testbed.mergesBytes(host);
      int from = offset / PAGE * PAGE;
      int to = (offset + count + PAGE - 1) / PAGE * PAGE;
      if (!merges && to > file.tableBytes) {
        return;
      }
      Write write = begin("store", offset, file.nextValue(count));
      if (!merges) {
        unsynced.add(file.table.beginPages("pages on " + host.process(), from, to - from));
      }
      mapped.store(file.tableStart + offset, write.bytes);
      simulation.count(merges ? "writers.mapped" : "writers.mapped-whole");
    }

    /** Writes back what it has read earlier. That must replace whatever was synced since. */
    void restore(Descriptor descriptor) throws IOException {
      boolean followsAll =
          seen() >= file.lastAcknowledgement
              && file.table.areAcknowledged(lastReadOffset, lastRead.length);
      Write write = begin("restore", lastReadOffset, lastRead);
      if (!followsAll) {
        write.makeOptional();
      }
      write(descriptor, write);
      simulation.count(followsAll ? "writers.restored" : "writers.restored-concurrently");
    }

    /**
     * Reads a range around its own bytes and writes all of it back, as MPI-IO does. The copy of the
     * others' bytes must have no effect, unless a sync or this host's page cache has ordered it.
     */
    void rewrite(Descriptor descriptor, int offset, int count) throws IOException {
      byte[] own = file.nextValue(count);
      int from = simulation.random().nextInt(offset + 1);
      int to = simulation.random().nextInt(offset + count, file.tableBytes + 1);
      int start = file.table.now();
      int syncsBefore = file.syncsEnded;
      long usesBefore = file.usesEnded(host);
      read(descriptor, from, to - from);
      if (file.isUncertain()) {
        return;
      }
      boolean isCurrent = file.table.findWrongByte(start, from, lastRead) == null;
      byte[] bytes = lastRead.clone();
      System.arraycopy(own, 0, bytes, offset - from, count);
      Write change = begin("change", offset, own);
      Write copy = begin("copy", from, bytes);
      copy.makeOptional();
      write(descriptor, copy);
      onAccepted(change);
      if (testbed.mergesBytes(host)
          && host.meta().watches().isCurrent(file.inode)
          && !descriptor.isDirect
          && isCurrent
          && file.syncsBegun == syncsBefore
          && file.usesBegun(host) == usesBefore + 1) {
        copy.withdraw();
        simulation.count("writers.rewritten");
      }
    }

    Write begin(String call, int offset, byte[] bytes) {
      Write write = file.table.begin(call + " on " + host.process(), offset, bytes);
      simulation.trace(() -> "WRITERS " + file.inode + " " + bytes[0] + ": " + write);
      changedAt = unsynced.isEmpty() ? simulation.nanos() : changedAt;
      unsynced.add(write);
      return write;
    }

    void write(Descriptor descriptor, Write write) throws IOException {
      if (testbed.writesInPlace()) {
        excuseWholeBlocks(write);
      }
      descriptor.pwrite(file.tableStart + write.offset, write.bytes);
      onAccepted(write);
    }

    /** On a volume, a simultaneous write to a part of a block can undo one of the whole block. */
    void excuseWholeBlocks(Write write) {
      BitSet dirty = new BitSet();
      file.writers.stream()
          .filter(writer -> writer.host.equals(host))
          .flatMap(writer -> writer.unsynced.stream())
          .forEach(one -> dirty.set(one.offset, one.offset + one.bytes.length));
      for (int at = write.offset / PAGE * PAGE;
          at < write.offset + write.bytes.length;
          at += PAGE) {
        if (dirty.nextClearBit(at) >= at + PAGE) {
          unsynced.add(file.table.beginPages("block on " + host.process(), at, PAGE));
        }
      }
    }

    void onAccepted(Write write) {
      int session = host.meta().pendingWrites().session();
      if (session != 0) {
        write.onAccepted(() -> testbed.cluster().hasSessionEnded(session, file.inode));
      }
    }

    void acknowledge() {
      if (!unsynced.isEmpty()) {
        file.table.acknowledge(unsynced);
        file.lastAcknowledgement = file.table.now();
        simulation.trace(() -> "WRITERS " + file.inode + " synced " + unsynced);
        file.synced.onSynced(file.lastAcknowledgement, changedAt);
        unsynced.clear();
      }
    }
  }

  public ConcurrentWriteWorkload(Testbed testbed) {
    this.testbed = testbed;
    simulation = testbed.cluster().simulation();
    programs = new Programs(testbed, "writers");
  }

  @Override
  public boolean toleratesLostData() {
    return false;
  }

  @Override
  public void setUp() throws IOException {
    programs.setUp();
    addFile(testbed.observer());
  }

  private void addFile(SimulatedMount creator) throws IOException {
    SharedFile file = new SharedFile(programs.createFile(creator));
    Write first = file.table.begin("creation", 0, file.nextValue(file.tableBytes));
    file.use(
        creator,
        host -> {
          try (Descriptor descriptor = programs.open(host, file.inode, Flags.O_RDWR)) {
            if (file.firstValue == 0) {
              descriptor.ftruncate(file.log.start);
            } else {
              descriptor.pwrite(file.tableStart, first.bytes);
            }
          }
        });
    file.table.acknowledge(List.of(first));
    files.add(file);
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    return List.of(() -> programs.run(mount, this::startJob));
  }

  @Override
  public boolean isUsing(SimulatedMount mount) {
    return programs.areRunningOn(mount);
  }

  private void startJob(SimulatedMount host) throws IOException {
    if (files.stream().noneMatch(SharedFile::takesWrites)) {
      addFile(host);
    }
    SharedFile file = files.stream().filter(SharedFile::takesWrites).findFirst().orElse(null);
    if (file != null) {
      Programs.Program write = writer -> new TableWriter(writer, file).run();
      programs.startOnHosts(0.4, other -> file.use(other, write));
      programs.startOnHosts(0.3, other -> file.use(other, writer -> append(writer, file)));
      file.use(host, write);
      programs.startOnHosts(0.25, other -> file.use(other, reader -> read(reader, file, false)));
    }
  }

  /** Ends at its first error, because a record that has failed may land after later ones. */
  private void append(SimulatedMount host, SharedFile file) throws IOException {
    List<Integer> written = new ArrayList<>();
    Flags flags = simulation.chance(0.5) ? Flags.O_RDWR_APPEND : Flags.O_WRONLY_APPEND;
    try (OpenFile open = new OpenFile(host, file, flags)) {
      int appender = file.appenders.size();
      file.appenders.add(open.descriptor);
      for (int left = programs.size(6); left > 0; left--) {
        int number = file.log.add(appender, programs.size(2 * PAGE));
        simulation.trace(() -> "WRITERS " + file.inode + " record " + number);
        open.descriptor.pwrite(0, file.log.bytes(number));
        written.add(number);
        programs.think(host, Duration.ofSeconds(2));
      }
    }
    file.log.acknowledge(written);
    simulation.count("writers.appended");
  }

  /**
   * @param isFinal whether all appends are committed, so that none has a provisional offset
   */
  private void read(SimulatedMount host, SharedFile file, boolean isFinal) throws IOException {
    int seen = file.table.now();
    List<Integer> required = file.log.acknowledged();
    byte[] log;
    try (Descriptor descriptor = programs.open(host, file.inode, Flags.O_RDONLY)) {
      byte[] table = descriptor.pread(file.tableStart, file.tableBytes);
      file.checkTable("a reader on " + host.process(), seen, 0, file.tableBytes, table);
      log = descriptor.readToEnd(file.log.start);
    }
    if (file.isUncertain()) {
      simulation.count("writers.uncertain");
    } else if (file.appenders.stream().anyMatch(Descriptor::mayHaveTornWrite)) {
      file.log.checkVisible(log, List.of());
    } else if (isFinal) {
      simulation.count("writers.log-checked");
      file.log.check(log, required, false);
    } else {
      file.log.checkVisible(log, required);
    }
  }

  @Override
  public void check() throws Exception {
    programs.awaitAll();
    for (SharedFile file : files) {
      read(testbed.observer(), file, true);
      programs.startOnHosts(1, host -> read(host, file, false));
    }
    programs.awaitAll();
  }

  @Override
  public void cleanUp() throws IOException {
    programs.cleanUp();
  }
}
