package io.curvefs.simulation.data;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.GcRun;
import io.curvefs.simulation.JournalDisk;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import io.curvefs.simulation.Workload;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Runs {@code curvefs gc --delete} as if it had no minimum age, beside the clones of {@link
 * DataWorkload} and the snapshots and backups of the views workload, which check their own objects.
 *
 * <p>Between the requests of {@code gc}, a file's only reference moves to a group that was already
 * scanned, and hosts return that were cut off between an upload and its commit. No object may be
 * deleted that a file needs, and what a journal has acknowledged must reach its file.
 */
public final class GcWorkload implements Workload {
  /** Too large to be inline. */
  private static final int FILE_BYTES = FileContent.HEAD.length();

  private static final Duration ABSENCE_MAX = Duration.ofSeconds(45);

  private final Scenario scenario;
  private final Simulation simulation;
  private final ObjectChecker checker;
  private final DataDirectories directories;
  private final List<CompletableFuture<Void>> absences = new ArrayList<>();

  /** The hosts that are cut off, and whose sessions have ended. */
  private final List<String> absent = new ArrayList<>();

  /** The sessions of those hosts. Their journals are sometimes declared lost, and return. */
  private final Set<Integer> absentSessions = new HashSet<>();

  private FileModel traveller;
  private @Nullable SimulatedProcess mover;

  public GcWorkload(Scenario scenario) {
    this.scenario = scenario;
    simulation = scenario.simulation();
    checker = new ObjectChecker(scenario);
    directories = new DataDirectories(scenario, "gc");
  }

  @Override
  public boolean toleratesLostData() {
    return false;
  }

  @Override
  public void setUp() throws IOException {
    scenario.allowWriteBack();
    directories.setUp();
    SimulatedMount writer = scenario.mountInDriver();
    FileOperations files = new FileOperations(scenario, writer, checker);
    FileModel file = files.create(directories.pick(), directories.newName());
    files.change(file, handle -> files.write(file, handle, 0, FILE_BYTES));
    traveller = file;
    writer.meta().close();
    absences.add(simulation.driver().spawn(() -> beAbsent("absent", null)));
    JournalDisk disk = new JournalDisk(simulation, "absent-disk");
    absences.add(simulation.driver().spawn(() -> beAbsent("absent-with-journal", disk)));
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    return List.of(
        () -> {
          if (simulation.chance(0.4)) {
            sweep(mount);
          }
        });
  }

  private void sweep(SimulatedMount mount) throws IOException {
    boolean mustSucceed = scenario.isHealthy();
    boolean losesJournals = !mustSucceed && simulation.chance(0.7);
    try {
      new GcRun(scenario.bucket(), mount)
          .withLostJournals(session -> losesJournals && absentSessions.contains(session))
          .withListener(
              key -> simulation.count(checker.isNeeded(key) ? "gc.clone-given-up" : "gc.given-up"))
          .withInterruption((group, request) -> interrupt(mount, group, request))
          .run();
      simulation.count("gc.sweep");
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (mustSucceed) {
        throw e;
      }
    }
  }

  private void interrupt(SimulatedMount mount, int group, ReadRequest.Builder request) {
    boolean changes = request.hasFenceSlices() || request.hasQueueLeakedObjects();
    if (!absent.isEmpty() && simulation.chance(changes ? 0.2 : 0.02)) {
      setCutOff(absent.remove(simulation.random().nextInt(absent.size())), false);
      mount.process().pause(simulation.between(Duration.ofMillis(1), Duration.ofSeconds(5)));
    }
    if (request.hasScanChunks()
        && !request.getScanChunks().getGarbage()
        && (mover == null || !mover.isAlive())) {
      mover = mount.process();
      try {
        escape(mount, group);
      } catch (IOException e) {
        SplitChecker.requireNoWrongGroup(e);
      }
      mover = null;
    }
  }

  /** Moves the traveller's objects out of the group that is about to be scanned. */
  private void escape(SimulatedMount mount, int group) throws IOException {
    FileModel source = traveller;
    List<InodeId> others = new ArrayList<>();
    for (InodeId directory : directories.all()) {
      if (mount.meta().groupOf(directory).value() != group) {
        others.add(directory);
      }
    }
    if (mount.meta().groupOf(source.inode).value() != group || others.isEmpty()) {
      return;
    }
    FileOperations files = new FileOperations(scenario, mount, checker);
    InodeId target = others.get(simulation.random().nextInt(others.size()));
    Optional<FileModel> clone = files.cloneTo(source, target, directories.newName());
    if (clone.isPresent()) {
      traveller = clone.get();
      files.change(source, handle -> files.truncate(source, 0));
      files.remove(source);
      mount.process().pause(simulation.between(Duration.ofMillis(1), Duration.ofSeconds(3)));
    }
  }

  /** Cuts a writer off until its session has ended and {@code gc} has begun. Runs in the driver. */
  private void beAbsent(String name, @Nullable JournalDisk disk) throws Exception {
    SimulatedProcess driver = simulation.driver();
    scenario.await("the faults begin", () -> !scenario.hosts().isEmpty());
    SimulatedProcess host = simulation.newProcess(name);
    CompletableFuture<Integer> cutOff = new CompletableFuture<>();
    CompletableFuture<Void> writer = host.spawn(() -> write(host, disk, cutOff));
    int session = driver.join(cutOff);
    long deadline = simulation.nanos() + ABSENCE_MAX.toNanos();
    while (checker.isLive(session) && simulation.nanos() < deadline) {
      setCutOff(name, true); // the end of another partition heals this one too
      driver.pause(Duration.ofMillis(200));
    }
    boolean crashes = disk != null && simulation.chance(0.5);
    if (crashes) {
      host.kill();
    }
    absent.add(name);
    absentSessions.add(session);
    sweep(scenario.observer());
    absent.remove(name);
    setCutOff(name, false);
    if (!crashes) {
      driver.join(writer);
    }
    if (disk != null) {
      drain(crashes ? simulation.newProcess(name) : host, crashes ? disk : null);
    }
    host.kill();
  }

  private void write(
      SimulatedProcess host, @Nullable JournalDisk disk, CompletableFuture<Integer> cutOff) {
    try {
      SimulatedMount mount = scenario.mountWithoutActors(host, disk);
      FileOperations files = new FileOperations(scenario, mount, checker);
      FileModel file = files.create(directories.pick(), directories.newName());
      files.change(
          file,
          handle -> {
            int session = mount.meta().session().value();
            if (disk != null) {
              disk.congestUplink(Duration.ofSeconds(2));
              files.write(file, handle, 0, FILE_BYTES);
            }
            setCutOff(host.name(), true);
            cutOff.complete(session);
            if (disk == null) {
              files.write(file, handle, 0, FILE_BYTES);
            }
          });
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      simulation.count("gc.absent-write-failed");
    }
    cutOff.complete(0);
  }

  /** Waits until the journal's marks have ended, after mounting its disk again if one is given. */
  private void drain(SimulatedProcess host, @Nullable JournalDisk disk) throws Exception {
    if (disk != null) {
      scenario.await("the faults end", () -> !scenario.hasFaults() && scenario.cluster().isReady());
      host.spawn(
          () ->
              scenario.await(
                  "the host mounts again",
                  () -> {
                    try {
                      scenario.mountWithoutActors(host, disk);
                      return true;
                    } catch (ErrorCodeException e) {
                      return false;
                    }
                  }));
    }
    scenario.await(
        "the absent journal is committed",
        () ->
            checker.files().stream()
                .flatMap(file -> checker.find(file).stream())
                .allMatch(file -> file.inode().getPendingCount() == 0));
    host.kill();
  }

  private void setCutOff(String host, boolean isCutOff) {
    for (var server : scenario.cluster().servers()) {
      if (isCutOff) {
        scenario.cluster().network().block(host, server.name());
      } else {
        scenario.cluster().network().unblock(host, server.name());
      }
    }
  }

  @Override
  public void checkInvariants() {
    checker.checkFiles();
  }

  @Override
  public void awaitOwnFaults() {
    absences.forEach(simulation.driver()::join);
  }

  @Override
  public void check() throws IOException {
    FileOperations files = new FileOperations(scenario, scenario.observer(), checker);
    for (FileModel file : checker.files()) {
      files.read(file, Duration.ZERO);
    }
  }

  @Override
  public void cleanUp() throws ErrorCodeException {
    checker.checkFiles();
    checker.files().forEach(FileModel::beforeRemoval);
    directories.removeAll();
  }
}
