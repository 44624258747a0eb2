package io.curvefs.simulation.checkpoints;

import static io.curvefs.simulation.checkpoints.SavedFiles.bytes;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.remove.RemoveJob;
import io.curvefs.client.tree.snapshot.SnapshotCreateJob;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import io.curvefs.client.tree.writeback.RestoreAfterLossJob;
import io.curvefs.client.tree.writeback.ResumeJob;
import io.curvefs.client.tree.writeback.UploadsJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.RemoveTree;
import io.curvefs.proto.ResumeAfterLoss;
import io.curvefs.proto.SnapshotTree;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.WritebackResult;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import io.curvefs.simulation.StoredFile;
import io.curvefs.simulation.Workload;
import io.curvefs.simulation.views.Snapshots;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Gives hosts write-back journals. Two {@link TrainingJob}s rotate checkpoints, often faster than
 * they upload them, while hosts read and snapshot them, and truncate each other's log files.
 * Acknowledged data must be visible everywhere unless its journal is absent, and each job must
 * always have a complete checkpoint in the bucket, linked or in the trash.
 */
public final class CheckpointWorkload implements Workload {
  private static final String HOME = "checkpoints";
  private static final int SNAPSHOTS_MAX = 3;

  private final Scenario scenario;
  private final Simulation simulation;
  private final SavedFiles files;
  private final List<TrainingJob> jobs = new ArrayList<>();

  /** The log files that no host is changing. */
  private final List<SavedFile> idleLogs = new ArrayList<>();

  private InodeId home = InodeId.ROOT;
  private InPlaceJob inPlace;
  private int logs;
  private int snapshots;

  public CheckpointWorkload(Scenario scenario) {
    this.scenario = scenario;
    simulation = scenario.simulation();
    files = new SavedFiles(scenario);
  }

  @Override
  public void setUp() throws IOException {
    scenario.journals().enable();
    home = scenario.createDirectory(bytes(HOME));
    inPlace = new InPlaceJob(scenario, files, home);
    for (TrainingJob.Style style : TrainingJob.Style.values()) {
      InodeId directory =
          scenario
              .dataMount(scenario.observer())
              .vfs()
              .entries()
              .make(DataMount.CALLER, home, bytes(style.name()), FileType.DIRECTORY, 0777, 0)
              .id();
      TrainingJob job = new TrainingJob(scenario, files, style, directory);
      job.setUp();
      jobs.add(job);
    }
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    return List.of(() -> attempt(() -> write(mount)), () -> attempt(() -> readOrSnapshot(mount)));
  }

  private void attempt(Actor operation) throws Exception {
    boolean mustSucceed = scenario.isHealthy();
    try {
      operation.step();
    } catch (IOException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (mustSucceed) {
        throw e;
      }
      simulation.trace(() -> "CHECKPOINTS failed: " + e);
      simulation.count("checkpoints.failed");
    }
  }

  private void write(SimulatedMount mount) throws IOException {
    if (simulation.chance(0.25)) {
      inPlace.step(mount);
    } else if (simulation.chance(0.75)) {
      jobs.get(simulation.chance(0.7) ? 0 : 1).step(mount);
    } else if (idleLogs.isEmpty()) {
      idleLogs.add(files.create(mount, home, "log-" + logs++));
    } else {
      SavedFile log = files.truncate(mount, idleLogs.remove(0));
      if (log.content.length > 0) {
        idleLogs.add(log);
      }
    }
  }

  private void readOrSnapshot(SimulatedMount mount) throws IOException {
    if (snapshots < SNAPSHOTS_MAX && simulation.chance(0.05)) {
      snapshot(mount, jobs.get(simulation.random().nextInt(jobs.size())));
    } else {
      files.readRecent(mount);
    }
  }

  /** Every checkpoint that is published in a snapshot must be complete there. */
  private void snapshot(SimulatedMount mount, TrainingJob job) throws IOException {
    String name = "snapshot-" + snapshots++;
    SnapshotTree request =
        SnapshotTree.newBuilder().setSource(bytes(job.style.name())).setName(bytes(name)).build();
    try {
      Snapshots.run(home, new SnapshotCreateJob(trees(mount), request));
    } catch (TreeJobException e) {
      if (e.problem().getErrno() == ErrorCode.EHOSTDOWN.code() && scenario.journals().hasLost()) {
        simulation.count("checkpoints.snapshot-refused");
        return;
      }
      throw e;
    }
    InodeId top = child(mount, child(mount, home, job.style + SnapshotLayout.SUFFIX), name);
    assertThat(top).as(name).isNotNull();
    assertThat(readCheckpoints(mount, job, top, false))
        .as("the checkpoints in %s", name)
        .isPositive();
    simulation.count("checkpoints.snapshot");
  }

  /**
   * Reads the published checkpoints in a job's directory or a copy of it, as a job that resumes.
   *
   * @return the number of complete ones
   */
  private int readCheckpoints(SimulatedMount mount, TrainingJob job, InodeId top, boolean mayBeLost)
      throws IOException {
    if (job.style == TrainingJob.Style.REPLACE) {
      byte[] read = read(mount, top, TrainingJob.MODEL, mayBeLost);
      if (read == null) {
        return 0;
      }
      assertThat(job.published)
          .as("the saves, one of which has the %d bytes of the model in %s", read.length, top)
          .anyMatch(save -> save.files().get(0).isWhole(read));
      return 1;
    }
    int complete = 0;
    for (Checkpoint save : List.copyOf(job.published)) {
      InodeId directory = child(mount, top, save.name());
      boolean isComplete = child(mount, directory, TrainingJob.MARKER) != null;
      for (int i = 0; isComplete && i < save.files().size(); i++) {
        SavedFile file = save.files().get(i);
        byte[] read = read(mount, directory, job.finalName(file), mayBeLost);
        isComplete = read != null;
        assertThat(read == null || file.isWhole(read)).as("%s is whole in %s", file, top).isTrue();
      }
      complete += isComplete ? 1 : 0;
    }
    return complete;
  }

  /** Returns null if the file does not exist, or is lost and may be. */
  private byte @Nullable [] read(
      SimulatedMount mount, InodeId directory, String name, boolean mayBeLost) throws IOException {
    InodeId inode = child(mount, directory, name);
    try {
      return inode == null ? null : SavedFiles.readAll(scenario.dataMount(mount), inode);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EHOSTDOWN) {
        throw e;
      }
      assertThat(mayBeLost).as("%s in %s may be lost", name, directory).isTrue();
      return null;
    }
  }

  private static @Nullable InodeId child(
      SimulatedMount mount, @Nullable InodeId directory, String name) throws ErrorCodeException {
    return directory == null ? null : mount.namespace().fetchChildOrNull(directory, bytes(name));
  }

  @Override
  public void checkInvariants() {
    jobs.forEach(TrainingJob::checkResumable);
    inPlace.checkResumable();
    files.checkTruncated();
  }

  @Override
  public void check() throws Exception {
    checkInvariants();
    files.checkStored();
    SimulatedMount observer = scenario.observer();
    for (TrainingJob job : jobs) {
      if (scenario.journals().hasLost() && simulation.chance(0.7)) {
        resume(observer, job);
      } else if (readCheckpoints(observer, job, job.directory, scenario.journals().hasLost())
          == 0) {
        assertThat(scenario.journals().hasLost()).as("a disk is lost").isTrue();
        runCommand(
            job.directory, context -> new RestoreAfterLossJob(trees(observer), context).run());
        assertThat(readCheckpoints(observer, job, job.directory, true))
            .as("the complete checkpoints in %s after 'writeback restore'", job.style)
            .isPositive();
        simulation.count("checkpoints.restored");
      }
    }
  }

  /**
   * No complete checkpoint that was linked or held is destroyed, and none from after the loss
   * moves.
   */
  private void resume(SimulatedMount mount, TrainingJob job) throws IOException {
    Checkpoint later = null;
    if (simulation.chance(0.3)) {
      mount.meta().scheduler().pause(Duration.ofMinutes(4)); // beyond the offsets of the clocks
      later = job.saveAgain();
    }
    long since = oldestLostMark(job);
    List<Checkpoint> complete =
        job.published.stream()
            .filter(save -> save.files().stream().allMatch(files::isSafe))
            .filter(
                save ->
                    stored(save).stream()
                        .allMatch(
                            file -> file.getNlink() > 0 || file.getTrashed().getTime() > since))
            .toList();

    List<Integer> links = linkCounts(complete);
    List<ByteString> names = names(mount, job);
    ResumeAfterLoss request = ResumeAfterLoss.getDefaultInstance();
    TreeJobContext ended =
        runCommand(job.directory, context -> new ResumeJob(trees(mount), context, request).run());
    for (TreeProblem result : ended.status().getSkippedList()) {
      // The number of shards varies, so a complete save may look like an interrupted one.
      if (!WritebackResult.parseFrom(result.getResult()).getResume().getReason().isEmpty()) {
        assertThat(names(mount, job)).as("the names after a declined resume").isEqualTo(names);
        assertThat(linkCounts(complete)).as("the links of complete saves").isEqualTo(links);
        assertThat(oldestLostMark(job)).as("the mark that holds the trash").isEqualTo(since);
        job.checkResumable();
        simulation.count("checkpoints.resume-declined");
        return;
      }
    }

    assertThat(readCheckpoints(mount, job, job.directory, false))
        .as("the complete checkpoints in %s after 'writeback resume'", job.style)
        .isPositive();
    for (Checkpoint save : complete) {
      assertThat(stored(save))
          .as("the files of %s after 'writeback resume'", save)
          .hasSameSizeAs(save.files())
          .allMatch(file -> file.getNlink() > 0);
    }
    if (later != null) {
      boolean isFile = job.style == TrainingJob.Style.REPLACE;
      assertThat(child(mount, job.directory, later.name()))
          .as("%s, which was saved after the loss", later)
          .isEqualTo(isFile ? later.files().get(0).inode : later.directory());
    }
    simulation.count(
        since == Long.MAX_VALUE ? "checkpoints.resumed-intact" : "checkpoints.resumed");
  }

  private static List<ByteString> names(SimulatedMount mount, TrainingJob job) throws IOException {
    return mount.namespace().listWithAttributes(job.directory, ByteString.EMPTY).entries().stream()
        .map(entry -> entry.name())
        .toList();
  }

  private List<Integer> linkCounts(List<Checkpoint> saves) {
    return saves.stream().flatMap(save -> stored(save).stream()).map(Inode::getNlink).toList();
  }

  private long oldestLostMark(TrainingJob job) {
    long oldest = Long.MAX_VALUE;
    for (SavedFile saved : job.published.stream().flatMap(save -> save.files().stream()).toList()) {
      Inode file =
          files.find(saved.inode).map(StoredFile::inode).orElse(Inode.getDefaultInstance());
      if (file.getNlink() > 0
          && file.getPendingCount() > 0
          && scenario.journals().isLost(saved.disk, file)) {
        oldest = Math.min(oldest, PendingWrites.oldest(file).getAge().getTime());
      }
    }
    return oldest;
  }

  private List<Inode> stored(Checkpoint save) {
    return save.files().stream()
        .flatMap(file -> files.find(file.inode).stream())
        .map(StoredFile::inode)
        .toList();
  }

  /** Runs the job of a {@code curvefs writeback} command. */
  @CanIgnoreReturnValue
  static TreeJobContext runCommand(InodeId directory, TreeJob command) throws TreeJobException {
    TreeJobContext context = new TreeJobContext(JobCaller.ROOT, directory, 1);
    context.offerInput(ByteString.EMPTY);
    context.run(command);
    return context;
  }

  private TreeServices trees(SimulatedMount mount) {
    return scenario.dataMount(mount).vfs().trees();
  }

  @Override
  public void cleanUp() throws Exception {
    inPlace.cleanUp();
    runCommand(home, context -> new UploadsJob(trees(scenario.observer()), context).discard(true));
    if (simulation.chance(0.5)) {
      scenario.journals().returnLostDisks();
      scenario.journals().awaitDrained();
      files.checkTruncated();
    }
    Snapshots.run(
        InodeId.ROOT,
        new RemoveJob(
                scenario.observer().namespace(),
                RemoveTree.newBuilder().setName(bytes(HOME)).build(),
                (parent, batch) -> {})
            .withSnapshots(
                SnapshotDirectory.deleter(
                    scenario.observer().namespace(), scenario.observer().meta())));
  }
}
