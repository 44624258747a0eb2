package io.curvefs.simulation.data;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.simulation.EntryHook;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import io.curvefs.simulation.StoredFile;
import io.curvefs.simulation.Workload;
import io.curvefs.simulation.data.FileContent.Window;
import io.curvefs.slice.VisibleExtents;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Hosts write, read, clone, remove and restore a few shared files while {@code curvefs gc} runs.
 * Every read must return acknowledged data, and in the end no data object may remain.
 */
public final class DataWorkload implements Workload {
  private static final int FILES_MIN = 3;
  private static final int FILES_MAX = 7;

  /** More than a chunk needs for a merge in the mount or a compaction in the leader. */
  private static final int SERIES_WRITES_MAX = 50;

  /** Just enough for a compaction in the leader. */
  private static final int SPARSE_PIECES = 34;

  private final Scenario scenario;
  private final Simulation simulation;
  private final ObjectChecker checker;
  private final Sweeper sweeper;
  private final DataDirectories directories;
  private final List<FileModel> linked = new ArrayList<>();
  private final List<FileModel> trashed = new ArrayList<>();

  @FunctionalInterface
  private interface Operation {
    void run() throws IOException;
  }

  public DataWorkload(Scenario scenario) {
    this.scenario = scenario;
    simulation = scenario.simulation();
    checker = new ObjectChecker(scenario);
    sweeper = new Sweeper(scenario, checker);
    directories = new DataDirectories(scenario, "data");
  }

  @Override
  public boolean toleratesLostData() {
    return false;
  }

  @Override
  public void setUp() throws ErrorCodeException {
    directories.setUp();
    if (simulation.chance(0.4)) {
      scenario.bucket().onPut(this::mayCrashBeforeCommit);
    }
    scenario
        .cluster()
        .raft()
        .addHook(
            (step, group, entry, leader) -> {
              if (step == EntryHook.Step.APPLIED && entry.hasReserveSlice()) {
                simulation.count("data.compaction");
              }
              if (step == EntryHook.Step.APPLIED
                  && entry.getMutation().getEffectsList().stream()
                      .anyMatch(effect -> fillsHoles(effect.getReplaceExtents()))) {
                simulation.count("data.hole-filling");
              }
            });
  }

  private static boolean fillsHoles(ReplaceExtents replace) {
    return VisibleExtents.of(replace.getAfterList()).allocated()
        > VisibleExtents.of(replace.getBeforeList()).allocated();
  }

  private void mayCrashBeforeCommit(String key, SimulatedProcess caller) {
    if (scenario.hasFaults() && caller.isAlive() && simulation.chance(0.01)) {
      scenario.hosts().stream()
          .filter(host -> host.process().equals(caller))
          .forEach(
              host -> {
                simulation.count("data.crash-before-commit");
                host.crash(Duration.ofSeconds(1));
              });
    }
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    FileOperations files = new FileOperations(scenario, mount, checker);
    return List.of(
        () -> attempt(() -> changeOrRead(mount, files)),
        () -> attempt(() -> holdOrSweep(mount, files)));
  }

  private void attempt(Operation operation) throws IOException {
    boolean mustSucceed = scenario.isHealthy();
    try {
      operation.run();
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (mustSucceed) {
        throw e;
      }
      simulation.trace(() -> "DATA failed: " + e);
      simulation.count("data.failed");
    }
  }

  private void changeOrRead(SimulatedMount mount, FileOperations files) throws IOException {
    int choice = simulation.random().nextInt(100);
    if (linked.size() < FILES_MIN || choice < 3) {
      FileModel created = files.create(directories.pick(), directories.newName());
      linked.add(created);
      files.change(created, handle -> write(files, created, handle));
      return;
    }
    FileModel file = pick(linked);
    if (linked.size() > FILES_MAX || choice < 10) {
      remove(files, file);
    } else if (choice < 32) {
      files.change(file, handle -> write(files, file, handle));
    } else if (choice < 35) {
      files.change(file, handle -> writeWithSmallHoles(files, file, handle));
    } else if (choice < 39) {
      files.change(file, handle -> writeSeries(files, file, handle));
    } else if (choice < 46) {
      files.change(file, handle -> files.truncate(file, simulation.chance(0.3) ? 0 : offset()));
    } else if (choice < 53) {
      long from = offset();
      long to = from + size(simulation.chance(0.2) ? 1 << 27 : 1 << 16);
      files.change(file, handle -> files.punchHole(file, handle, from, to));
    } else if (choice < 63) {
      files.cloneTo(file, directories.pick(), directories.newName()).ifPresent(linked::add);
    } else if (choice < 70) {
      move(files, file);
    } else if (choice < 75 && !trashed.isEmpty()) {
      FileModel removed = pick(trashed);
      trashed.remove(removed);
      if (files.restore(removed)) {
        linked.add(removed);
      }
    } else if (choice == 75) {
      directories.add(mount);
    } else {
      files.read(file, Duration.ZERO);
    }
  }

  /** Keeps a file open for a while, in which it may be removed, or runs {@code curvefs gc}. */
  private void holdOrSweep(SimulatedMount mount, FileOperations files) throws IOException {
    if (linked.isEmpty() || simulation.chance(0.4)) {
      sweeper.sweep(mount);
    } else {
      files.read(pick(linked), simulation.between(Duration.ofSeconds(1), Duration.ofSeconds(12)));
    }
  }

  private void write(FileOperations files, FileModel file, long handle) throws IOException {
    if (simulation.chance(0.15)) { // too large to be inline
      files.write(file, handle, 0, FileContent.HEAD.length() - size(8192));
    } else {
      long offset = offset();
      int room = (int) (FileContent.windowAt(offset).end() - offset);
      files.write(file, handle, offset, size(room));
    }
  }

  /** Appends, which the mount merges, or overwrites, which the leader compacts. */
  private void writeSeries(FileOperations files, FileModel file, long handle) throws IOException {
    boolean appends = simulation.chance(0.5);
    if (appends && file.latest().length() > FileContent.HEAD.length() / 4) {
      files.truncate(file, size(4096));
    } else if (!appends) {
      files.write(file, handle, 0, 16_384);
    }
    for (int left = simulation.random().nextInt(20, SERIES_WRITES_MAX); left > 0; left--) {
      long offset = appends ? file.latest().length() : simulation.random().nextInt(15_000);
      files.write(file, handle, offset, size(1024));
    }
  }

  /** Leaves holes for the leader to fill, and changes some of them while it may be doing so. */
  private void writeWithSmallHoles(FileOperations files, FileModel file, long handle)
      throws IOException {
    files.truncate(file, 0);
    for (long piece = 0; piece < SPARSE_PIECES; piece++) {
      files.write(file, handle, piece * 1024, 1022);
    }
    for (int left = simulation.random().nextInt(10); left > 0; left--) {
      long inHole = simulation.random().nextLong(1, SPARSE_PIECES) * 1024 - 1;
      if (simulation.chance(0.1)) {
        files.truncate(file, inHole);
      } else {
        files.write(file, handle, inHole, size(1024));
      }
    }
  }

  /** Moves the only reference to a file's objects from group to group. */
  private void move(FileOperations files, FileModel first) throws IOException {
    FileModel file = first;
    for (int left = simulation.random().nextInt(1, 5); left > 0; left--) {
      Optional<FileModel> clone = files.cloneTo(file, directories.pick(), directories.newName());
      if (clone.isEmpty()) {
        return;
      }
      linked.add(clone.get());
      remove(files, file);
      file = clone.get();
    }
  }

  private void remove(FileOperations files, FileModel file) throws ErrorCodeException {
    if (linked.remove(file)) {
      files.remove(file);
      if (scenario.fileSystem().getTrashSeconds() > 0) {
        trashed.add(file);
      }
    }
  }

  private long offset() {
    Window window = simulation.chance(0.8) ? FileContent.HEAD : FileContent.BOUNDARY;
    return window.offset() + simulation.random().nextInt(window.length());
  }

  /** Returns a size from 1 to the maximum; each order of magnitude is equally likely. */
  private int size(int max) {
    return Math.max(1, (int) StrictMath.pow(max, simulation.random().nextDouble()));
  }

  private FileModel pick(List<FileModel> files) {
    return files.get(simulation.random().nextInt(files.size()));
  }

  @Override
  public void checkInvariants() {
    checker.checkFiles();
  }

  @Override
  public void check() throws Exception {
    FileOperations files = new FileOperations(scenario, scenario.observer(), checker);
    if (simulation.chance(0.4)) {
      new GrowthDuringDeletion(scenario, files, directories).run();
    }
    for (FileModel file : checker.files()) {
      checker.find(file).ifPresent(stored -> checkWholeContent(file, stored));
    }
    for (FileModel file : linked) {
      files.read(file, Duration.ZERO);
    }
  }

  private void checkWholeContent(FileModel file, StoredFile stored) {
    List<FileContent> matching = file.acknowledged().andLater();
    matching.removeIf(content -> content.length() != stored.length());
    for (Window window : FileContent.WINDOWS) {
      byte[] bytes = stored.read(scenario.bucket(), window.offset(), window.length());
      matching.removeIf(content -> !content.matches(window, bytes));
    }
    assertThat(matching).as("the possible contents that %s has", file).isNotEmpty();
  }

  @Override
  public void cleanUp() throws ErrorCodeException {
    checker.checkFiles();
    checker.files().forEach(FileModel::beforeRemoval);
    directories.removeAll();
  }

  @Override
  public void checkReclaimed() throws Exception {
    scenario.await(
        "all removed files are gone",
        () -> {
          checker.checkFiles();
          return checker.files().isEmpty();
        });
    scenario.await(
        "the collector deletes all committed objects",
        () -> checker.objectsForCollector().isEmpty());
    scenario.await("all PUTs arrive", () -> !scenario.bucket().hasPutsInFlight());
    sweeper.afterWritersEnded();
    scenario.await(
        "gc deletes all other objects",
        () -> {
          if (!sweeper.remaining().isEmpty()) {
            sweeper.sweep(scenario.observer());
            simulation.driver().pause(Duration.ofSeconds(3));
          }
          return sweeper.remaining().isEmpty();
        });
  }
}
