package io.curvefs.simulation.checkpoints;

import static io.curvefs.simulation.checkpoints.SavedFiles.bytes;

import io.curvefs.client.tree.writeback.UploadsJob;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import io.curvefs.simulation.Workload;
import io.curvefs.simulation.checkpoints.ChangeHistory.Change;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Hosts read files that are not uploaded yet, often from the shared cache. A file's owner extends,
 * overwrites and truncates it with an fsync after each change, and may be lost. A second writer
 * does the same through a handle that predates the marks. All other mounts read the file, and keep
 * their handles across changes and commits. {@link ChangeHistory} checks each read.
 */
public final class EarlyReadWorkload implements Workload {
  private static final String HOME = "early-reads";
  private static final int FILES_MAX = 8;
  private static final int OPENS_MAX = 12;

  private final Scenario scenario;
  private final Simulation simulation;
  private final List<SharedFile> files = new ArrayList<>();
  private final List<SimulatedProcess> running = new ArrayList<>();
  private InodeId home = InodeId.ROOT;
  private int names;

  /** Not the observer, because gc spares the objects of a failed write while its session lives. */
  private SimulatedMount writeThroughMount;

  public EarlyReadWorkload(Scenario scenario) {
    this.scenario = scenario;
    simulation = scenario.simulation();
  }

  @Override
  public void setUp() throws IOException {
    scenario.journals().enable();
    home = scenario.createDirectory(bytes(HOME));
    writeThroughMount = scenario.mountInDriver();
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    return scenario.dataMount(mount).disk() == null ? List.of() : List.of(() -> step(mount));
  }

  private void step(SimulatedMount owner) throws Exception {
    boolean mustSucceed = scenario.isHealthy();
    if (files.size() < (mustSucceed ? FILES_MAX : FILES_MAX - 2)) {
      attempt(mustSucceed, () -> share(owner, mustSucceed));
    }
  }

  private void share(SimulatedMount owner, boolean mustSucceed) throws Exception {
    InodeId inode = scenario.dataMount(owner).create(home, bytes("file" + names++), new byte[0]);
    SharedFile file = new SharedFile(inode, mustSucceed);
    files.add(file);
    if (simulation.chance(0.7)) {
      scenario.dataMount(owner).disk().congestUplink(Duration.ofSeconds(5));
    }
    List<SimulatedMount> readers = new ArrayList<>();
    scenario.hosts().forEach(host -> host.mount().ifPresent(readers::add));
    readers.remove(owner);
    SimulatedMount other =
        !readers.isEmpty() && simulation.chance(0.3) ? readers.remove(0) : writeThroughMount;
    readers.add(scenario.observer());
    for (SimulatedMount reader : readers) {
      start(reader, () -> file.follow(reader));
    }
    start(other, () -> file.writeOrEnd(other, false));
    owner.process().onKill(file::end);
    other.process().onKill(file::end);
    file.writeOrEnd(owner, true);
  }

  private void start(SimulatedMount mount, Actor program) {
    running.add(mount.process());
    mount
        .process()
        .spawn(
            () -> {
              program.step();
              running.remove(mount.process());
            });
  }

  private void attempt(boolean mustSucceed, Actor operation) throws Exception {
    try {
      operation.step();
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (mustSucceed) {
        throw e;
      }
      simulation.trace(() -> "EARLY-READS failed: " + e);
    }
  }

  private void think(SimulatedMount mount, Duration max) {
    mount.process().pause(simulation.between(Duration.ofMillis(5), max));
  }

  @Override
  public void check() throws Exception {
    scenario.await("all programs end", () -> running.stream().noneMatch(SimulatedProcess::isAlive));
    for (SharedFile file : files) {
      try {
        file.read(scenario.observer(), 0);
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.EHOSTDOWN || !scenario.journals().hasLost()) {
          throw e;
        }
      }
    }
  }

  @Override
  public void cleanUp() throws Exception {
    Vfs vfs = scenario.dataMount(scenario.observer()).vfs();
    CheckpointWorkload.runCommand(
        home, context -> new UploadsJob(vfs.trees(), context).discard(true));
    for (int i = 0; i < names; i++) {
      if (scenario.observer().namespace().fetchChildOrNull(home, bytes("file" + i)) != null) {
        vfs.entries().unlink(home, bytes("file" + i));
      }
    }
    vfs.entries().removeDirectory(InodeId.ROOT, bytes(HOME));
    writeThroughMount.meta().close();
  }

  private final class SharedFile {
    private final InodeId inode;
    private final boolean mustSucceed;
    private final ChangeHistory history = new ChangeHistory(simulation.random());

    /** Whether each change may begin. The first failure cancels all later ones. */
    private final List<CompletableFuture<Boolean>> turns = new ArrayList<>();

    private boolean hasEnded;

    SharedFile(InodeId inode, boolean mustSucceed) {
      this.inode = inode;
      this.mustSucceed = mustSucceed;
      history.changes.forEach(change -> turns.add(new CompletableFuture<>()));
      turns.get(0).complete(true);
    }

    void end() {
      hasEnded = true;
      turns.forEach(turn -> turn.complete(false));
    }

    void writeOrEnd(SimulatedMount mount, boolean isOwner) throws Exception {
      attempt(
          mustSucceed,
          () -> {
            try {
              write(mount, isOwner);
            } catch (IOException e) {
              end();
              throw e;
            }
          });
    }

    private void write(SimulatedMount mount, boolean isOwner) throws IOException {
      Vfs vfs = scenario.dataMount(mount).vfs();
      long handle = vfs.handles().open(inode, OpenMode.WRITE).handle();
      try {
        for (Change change : history.changes) {
          if (change.isByOwner() == isOwner && mount.process().join(turns.get(change.number()))) {
            think(mount, Duration.ofSeconds(2));
            apply(vfs, handle, change);
            if (scenario.hasFaults() && simulation.chance(0.02)) {
              scenario.journals().failHostOf(scenario.dataMount(mount).disk());
            }
          }
        }
        vfs.writes().flushOnClose(handle);
      } finally {
        vfs.handles().release(handle);
      }
    }

    private void apply(Vfs vfs, long handle, Change change) throws IOException {
      simulation.trace(() -> "EARLY-READS " + change + " of inode " + inode);
      history.begun++;
      long offset = (long) change.from() * ChangeHistory.CELL_BYTES;
      if (change.isTruncation()) {
        vfs.attributes().set(SetAttributes.newBuilder().setInode(inode.value()).setLength(offset));
      } else {
        vfs.writes().writeFully(handle, offset, ByteBuffer.wrap(change.bytes()));
        vfs.writes().flush(handle);
      }
      if (++history.acknowledged < turns.size()) {
        turns.get(history.acknowledged).complete(true);
      } else {
        end();
      }
    }

    void follow(SimulatedMount mount) throws Exception {
      for (int i = 0; i < OPENS_MAX && !hasEnded; i++) {
        think(mount, Duration.ofSeconds(1));
        attempt(mustSucceed, () -> read(mount, simulation.random().nextInt(3)));
      }
    }

    void read(SimulatedMount mount, int repeats) throws IOException {
      DataMount data = scenario.dataMount(mount);
      int required = history.acknowledged;
      long handle = data.vfs().handles().open(inode, OpenMode.READ).handle();
      try {
        for (int i = 0; i <= repeats; i++) {
          think(mount, Duration.ofSeconds(hasEnded ? 1 : 5));
          if (simulation.chance(0.2)) {
            data.vfs().attributes().get(inode);
          }
          byte[] read = data.read(handle, 0, ChangeHistory.CELLS_MAX * ChangeHistory.CELL_BYTES);
          history.check(mount.process() + " in inode " + inode, read, required);
          simulation.count("early-reads.checked");
        }
      } finally {
        data.vfs().handles().release(handle);
      }
    }
  }
}
