package io.curvefs.simulation.checkpoints;

import static io.curvefs.simulation.checkpoints.SavedFiles.bytes;

import io.curvefs.client.vfs.EntryOperations;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A job that keeps only its latest checkpoint. Any host may take its next step, so the shards of a
 * save, its marker and the removal of its predecessor come from different hosts. A save in which a
 * step fails is abandoned.
 */
final class TrainingJob {
  static final String MARKER = "complete";
  static final String MODEL = "model";

  /** How a job saves. */
  enum Style {
    /** Ranks write shards into a new directory, and then one of them renames a marker. */
    SHARDS,
    /** A temporary file is renamed over the previous checkpoint. */
    REPLACE
  }

  final Style style;
  final InodeId directory;

  /** The saves that may have their marker or their final name, oldest first. */
  final List<Checkpoint> published = new ArrayList<>();

  private final Scenario scenario;
  private final Simulation simulation;
  private final SavedFiles files;

  /** The checkpoints that have returned and that nobody has begun to remove, oldest first. */
  private final List<Checkpoint> kept = new ArrayList<>();

  private @Nullable Checkpoint saving;
  private int shardsLeft;
  private int saves;

  /** The job has failed with a host, so no later checkpoint replaces the one that may be lost. */
  private boolean hasEnded;

  private @Nullable SimulatedProcess running;

  TrainingJob(Scenario scenario, SavedFiles files, Style style, InodeId directory) {
    this.scenario = scenario;
    this.simulation = scenario.simulation();
    this.files = files;
    this.style = style;
    this.directory = directory;
  }

  /** Saves the first checkpoint. */
  void setUp() throws IOException {
    while (kept.isEmpty()) {
      step(scenario.observer());
    }
  }

  /** Saves a checkpoint as a job that has outlived all losses, and returns it. */
  Checkpoint saveAgain() throws IOException {
    hasEnded = false;
    saving = null;
    running = null;
    int before = published.size();
    while (published.size() == before) {
      step(scenario.observer());
    }
    return published.get(before);
  }

  /** Takes the next step, unless another host is taking one. */
  void step(SimulatedMount mount) throws IOException {
    if (hasEnded || (running != null && running.isAlive())) {
      return;
    }
    running = mount.process();
    try {
      if (style == Style.REPLACE) {
        replace(mount);
      } else if (kept.size() > 1) {
        removePredecessor(mount);
      } else {
        continueSave(mount);
      }
    } finally {
      running = null;
    }
  }

  private void replace(SimulatedMount mount) throws IOException {
    String temporary = "tmp-" + saves++;
    SavedFiles.BeforeClose rename =
        file -> {
          // An earlier rename that failed may still take effect, and replace this file.
          file.mayBeRemoved = true;
          published.add(new Checkpoint(MODEL, directory, List.of(file)));
          entries(mount).rename(directory, bytes(temporary), directory, bytes(MODEL));
        };
    if (simulation.chance(0.2)) {
      files.create(mount, directory, temporary, rename);
    } else {
      rename.run(files.create(mount, directory, temporary));
    }
    kept.clear();
    kept.add(published.get(published.size() - 1));
    afterRotation();
  }

  private void continueSave(SimulatedMount mount) throws IOException {
    Checkpoint save = saving;
    saving = null;
    if (save == null) {
      String name = "step-" + saves++;
      InodeId made =
          entries(mount)
              .make(DataMount.CALLER, directory, bytes(name), FileType.DIRECTORY, 0777, 0)
              .id();
      save = new Checkpoint(name, made, new ArrayList<>());
      shardsLeft = simulation.random().nextInt(1, 4);
    }
    InodeId target = save.directory();
    save.files().add(files.create(mount, target, "shard-" + --shardsLeft));
    if (shardsLeft > 0) {
      saving = save;
      return;
    }
    save.files().add(files.create(mount, target, MARKER + ".tmp"));
    published.add(save);
    entries(mount).rename(target, bytes(MARKER + ".tmp"), target, bytes(MARKER));
    kept.add(save);
    if (kept.size() > 1 && simulation.chance(0.5)) {
      removePredecessor(mount);
    }
  }

  private void removePredecessor(SimulatedMount mount) throws IOException {
    Checkpoint old = kept.remove(0);
    old.files().forEach(file -> file.mayBeRemoved = true);
    for (int i = old.files().size() - 1; i >= 0; i--) { // the marker first
      entries(mount).unlink(old.directory(), bytes(finalName(old.files().get(i))));
    }
    entries(mount).removeDirectory(directory, bytes(old.name()));
    afterRotation();
  }

  /** Returns the name of a file in a published checkpoint. */
  String finalName(SavedFile file) {
    return style == Style.REPLACE ? MODEL : file.name.replace(".tmp", "");
  }

  /** This is the worst moment to lose a host that has written a part of the new checkpoint. */
  private void afterRotation() {
    List<SavedFile> pending =
        kept.get(kept.size() - 1).files().stream().filter(file -> !files.isSafe(file)).toList();
    simulation.count(pending.isEmpty() ? "checkpoints.rotated" : "checkpoints.rotated-early");
    if (scenario.hasFaults() && !pending.isEmpty() && simulation.chance(0.25)) {
      hasEnded = simulation.chance(0.5);
      scenario.journals().failHostOf(pending.get(0).disk);
    }
  }

  /** Checks that some checkpoint is in the bucket, and is linked or can be restored. */
  void checkResumable() {
    for (int i = published.size() - 1; i >= 0; i--) {
      Checkpoint checkpoint = published.get(i);
      if (files.findRestorable(checkpoint.directory()).isPresent()
          && checkpoint.files().stream().allMatch(files::isSafe)) {
        return;
      }
    }
    throw new AssertionError(
        "the job in %s has no complete checkpoint in the bucket; its latest is %s"
            .formatted(style, published.get(published.size() - 1)));
  }

  private EntryOperations entries(SimulatedMount mount) {
    return scenario.dataMount(mount).vfs().entries();
  }
}
