package io.curvefs.simulation.pagecache;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.Workload;
import io.curvefs.slice.ChunkLayout;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.IntPredicate;

/**
 * Programs on all hosts append records to shared logs with O_WRONLY | O_APPEND, while others read
 * and follow them. A record whose close or fsync has succeeded must appear exactly once, whole and
 * in its writer's order, for every later open and read. Any other may appear once. There are no
 * holes.
 */
public final class AppendWorkload implements Workload {
  private static final int RECORD_BYTES_MAX = 64 << 10;

  /** The size of rare, longer records. Linux would split a write above it. */
  private static final int REQUEST_BYTES_MAX = 1020 << 10;

  private final Scenario scenario;
  private final Simulation simulation;
  private final Programs programs;
  private final List<LogModel> logs = new ArrayList<>();

  /** The version of a log is the number of its acknowledged records. */
  private final Map<InodeId, SyncedVersions> synced = new HashMap<>();

  /** The host of each writer. */
  private final List<SimulatedMount> writers = new ArrayList<>();

  public AppendWorkload(Scenario scenario) {
    this.scenario = scenario;
    simulation = scenario.simulation();
    programs = new Programs(scenario, "appends");
  }

  @Override
  public boolean toleratesLostData() {
    return false;
  }

  /** Most logs begin just below the end of a block or a chunk. */
  @Override
  public void setUp() throws IOException {
    programs.setUp();
    for (int left = simulation.random().nextInt(1, 4); left > 0; left--) {
      InodeId inode = programs.createFile(scenario.observer());
      int boundary = simulation.chance(0.5) ? ChunkLayout.BLOCK_BYTES : ChunkLayout.CHUNK_BYTES;
      long start = simulation.chance(0.3) ? 0 : boundary - programs.size(RECORD_BYTES_MAX);
      try (Descriptor file = programs.open(scenario.observer(), inode, Flags.O_RDWR)) {
        file.ftruncate(start);
      }
      logs.add(new LogModel(inode, start));
      synced.put(inode, new SyncedVersions(scenario, inode));
    }
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    return List.of(() -> programs.run(mount, this::startJob));
  }

  private void startJob(SimulatedMount host) throws IOException {
    LogModel log = logs.get(simulation.random().nextInt(logs.size()));
    programs.startOnHosts(0.4, other -> write(other, log));
    programs.startOnHosts(0.15, other -> follow(other, log, simulation.random().nextInt(20)));
    write(host, log);
    programs.startOnHosts(0.25, other -> follow(other, log, 0));
  }

  /** Ends at its first error, because a record that has failed may land after later ones. */
  private void write(SimulatedMount host, LogModel log) throws IOException {
    int writer = writers.size();
    writers.add(host);
    boolean reopens = simulation.chance(0.5);
    for (int opens = reopens ? programs.size(6) : 1; opens > 0; opens--) {
      List<Integer> written = new ArrayList<>();
      long changedAt = simulation.nanos();
      try (Descriptor file = programs.open(host, log.inode, Flags.O_WRONLY_APPEND)) {
        for (int left = reopens ? 1 : programs.size(12); left > 0; left--) {
          int number = log.add(writer, recordSize());
          simulation.trace(() -> "APPEND record " + number + " of " + log.bytes(number).length);
          file.pwrite(0, log.bytes(number));
          written.add(number);
          if (!reopens && simulation.chance(0.3)) {
            file.fsync();
            acknowledge(log, written, changedAt);
            changedAt = simulation.nanos();
          }
          programs.think(host, Duration.ofMillis(reopens ? 10 : 3000));
        }
      }
      acknowledge(log, written, changedAt);
    }
  }

  private int recordSize() {
    if (simulation.chance(0.002)) {
      return simulation.random().nextInt(RECORD_BYTES_MAX, REQUEST_BYTES_MAX + 1);
    }
    if (simulation.chance(0.9)) {
      return programs.size(200);
    }
    return simulation.chance(0.2) ? RECORD_BYTES_MAX : programs.size(RECORD_BYTES_MAX);
  }

  private void acknowledge(LogModel log, List<Integer> written, long changedAt) {
    log.acknowledge(written);
    synced.get(log.inode).onSynced(log.acknowledged().size(), changedAt);
    written.forEach(number -> simulation.count("appends.acknowledged"));
    written.clear();
  }

  /** Reads a log to its end, and then polls for more. */
  private void follow(SimulatedMount host, LogModel log, int polls) throws IOException {
    boolean hasJournal = scenario.dataMount(host).disk() != null;
    IntPredicate mayMove = writer -> hasJournal && writers.get(writer).equals(host);
    List<Integer> required = log.acknowledged();
    ByteArrayOutputStream content = new ByteArrayOutputStream();
    try (Descriptor file = programs.open(host, log.inode, Flags.O_RDONLY)) {
      readToEnd(file, log, content);
      log.checkVisible(content.toByteArray(), required, mayMove);
      for (int left = polls; left > 0; left--) {
        programs.think(host, Duration.ofSeconds(1));
        int version = synced.get(log.inode).oldestLengthFor(host);
        if (!hasJournal && version > required.size()) { // provisional offsets may hide records
          required = log.acknowledged().subList(0, version);
          simulation.count("appends.followed");
        }
        readToEnd(file, log, content);
      }
      if (hasJournal) {
        log.checkVisible(content.toByteArray(), required, mayMove);
      } else {
        log.check(content.toByteArray(), required, true);
      }
    }
    simulation.count("appends.read");
  }

  private static void readToEnd(Descriptor file, LogModel log, ByteArrayOutputStream content)
      throws IOException {
    content.writeBytes(file.readToEnd(log.start + content.size()));
  }

  @Override
  public void check() throws Exception {
    programs.awaitAll();
    for (LogModel log : logs) {
      ByteArrayOutputStream content = new ByteArrayOutputStream();
      try (Descriptor file = programs.open(scenario.observer(), log.inode, Flags.O_RDONLY)) {
        readToEnd(file, log, content);
      }
      log.check(content.toByteArray(), log.acknowledged(), false);
      programs.startOnHosts(1, host -> follow(host, log, 0));
    }
    programs.awaitAll();
  }

  @Override
  public void cleanUp() throws IOException {
    programs.cleanUp();
  }
}
