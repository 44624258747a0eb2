package io.curvefs.client.tree.writeback;

import static io.curvefs.client.text.CheckpointNames.isLast;
import static io.curvefs.client.text.CheckpointNames.isPointer;
import static io.curvefs.client.text.CheckpointNames.isStep;
import static io.curvefs.client.tree.writeback.DirectoryHistory.NEVER;
import static java.util.stream.Collectors.groupingBy;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.text.SaveNames;
import io.curvefs.client.tree.writeback.DirectoryHistory.Totals;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ResumeEvent;
import io.curvefs.proto.ResumePlan;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Plans the changes to one directory on the path to lost files: each name gets its newest version
 * that is not part of a lost save. A <i>step</i> is a file or directory that one save creates. Not
 * thread-safe.
 *
 * <p>Invariant: an entry without a lost file is moved only if it was written before the loss, or if
 * it is a step whose save was interrupted, or a {@code latest} file or a symbolic link that no
 * complete step has preceded since.
 */
final class ResumePlanner {
  /** Such files reach the bucket before the large ones of their save. */
  private static final int SMALL_BYTES_MAX = 64 << 10;

  /** A mark is lost when its session expires, by default no sooner than this after it was set. */
  private static final long SESSION_MILLIS = 20_000;

  private final DirectoryHistory history;
  private final long sinceMillis;
  private final long lossMillis;

  /** The versions that have existed since the oldest lost mark, oldest first. */
  private final Map<String, List<EntryVersion>> versions;

  private final SaveNames names;
  private final Map<String, List<String>> namesOfSeries;
  private final Map<String, List<PendingUpload>> lostBelow;

  /** The entries that are or contain lost files, and are moved whole. */
  private final Set<String> lostNames = new TreeSet<>();

  /** The saves of each series that has a lost one, by their numbers. */
  private final Map<String, NavigableMap<long[], Totals>> saves = new HashMap<>();

  /** Of each series, the first lost step that no complete one has followed. */
  private final Map<String, long[]> rewound = new HashMap<>();

  private final Set<String> lostSaves = new HashSet<>();
  private final Set<String> restoredSteps = new HashSet<>();

  /** Why the plan may be wrong, by name. */
  private final Map<String, String> doubts = new TreeMap<>();

  private long rewindMillis = NEVER;

  /** Takes the lost files below the directory, also those in the trash. */
  ResumePlanner(DirectoryHistory history, EntryVersion directory, List<PendingUpload> files)
      throws IOException {
    this.history = history;
    this.sinceMillis = history.sinceMillis(files);
    this.lossMillis =
        files.stream().mapToLong(PendingUpload::lostMillis).max().orElse(0) + SESSION_MILLIS;
    this.versions = history.versions(directory);
    versions.values().forEach(same -> same.removeIf(each -> each.removedMillis() < sinceMillis));
    versions.values().removeIf(List::isEmpty);
    this.names = new SaveNames(versions.keySet());
    this.namesOfSeries = versions.keySet().stream().collect(groupingBy(names::series));
    this.lostBelow = files.stream().collect(groupingBy(file -> file.namesBelow(directory).get(0)));
  }

  /**
   * Adds the changes here and below. Call once.
   *
   * @param obstacles receives what is moved although the job has nothing in its place, and what is
   *     in doubt
   */
  void plan(
      ResumePlan.Builder plan, List<ResumeEvent.Builder> obstacles, boolean hasCheckpointAbove)
      throws IOException {
    Map<String, List<PendingUpload>> below = new TreeMap<>();
    for (String name : versions.keySet()) {
      if (last(name).isDirectory() && lostBelow.containsKey(name) && !isOneSave(name)) {
        below.put(name, lostBelow.get(name));
      } else if ((!last(name).isDirectory() || lostBelow.containsKey(name))
          && totals(name).isLost()) {
        lostNames.add(name);
      }
    }
    boolean hasCheckpoint =
        hasCheckpointAbove || checkpoints().stream().anyMatch(name -> !lostBelow.containsKey(name));
    for (String name : List.copyOf(lostNames)) {
      if (!isPublished(name) || (hasCheckpoint && !isStep(name) && !isInSeries(name))) {
        continue; // a by-product
      }
      if (names.isAmbiguous(name)) {
        doubts.put(name, "either of its numbers may be the rank");
      }
      if (!isOutlived(name)) {
        rewound.merge(
            names.series(name), names.step(name), (a, b) -> Arrays.compare(a, b) < 0 ? a : b);
        lostSaves.addAll(List.of(names.save(name), names.stem(name)));
        rewindMillis = Math.min(rewindMillis, history.earliest(totals(name).lostMillis()));
      } else if (last(name).isDirectory() && !last(name).isRemoved()) {
        lostNames.remove(name);
        below.put(name, lostBelow.get(name));
      }
    }
    // A lost step is either replaced or reported here, so the subdirectories need no checkpoint.
    boolean hasSteps = hasCheckpoint || !saves.isEmpty();
    Set<String> steps = new HashSet<>();
    for (Map.Entry<String, List<PendingUpload>> each : below.entrySet()) {
      ResumePlanner inside = new ResumePlanner(history, last(each.getKey()), each.getValue());
      inside.plan(plan, obstacles, hasSteps);
      steps.addAll(inside.restoredSteps);
      rewindMillis = hasSteps ? rewindMillis : Math.min(rewindMillis, inside.rewindMillis);
    }
    Map<String, EntryVersion> wanted = new TreeMap<>();
    for (String name : versions.keySet()) {
      EntryVersion entry = below.containsKey(name) ? last(name) : choose(name);
      if (entry != null) {
        wanted.put(name, entry);
      }
    }
    for (String name : versions.keySet()) {
      if (!last(name).isRemoved() && !wanted.containsKey(name) && isNeeded(name, wanted.values())) {
        obstacles.add(obstacle(name));
      }
      if (!below.containsKey(name)) {
        addChange(plan, last(name), wanted.get(name));
      }
    }
    doubts.forEach((name, why) -> obstacles.add(obstacle(name).setReason(why)));
    steps.addAll(restoredSteps);
    for (String name : steps.isEmpty() ? Set.<String>of() : wanted.keySet()) {
      if (last(name).isDirectory()
          && !last(name).isRemoved()
          && !lostBelow.containsKey(name)
          && !mayReturn(last(name))
          && isPublished(name)) {
        restoreOtherParts(plan, last(name), steps);
      }
    }
  }

  private ResumeEvent.Builder obstacle(String name) {
    return ResumeEvent.newBuilder().setPath(last(name).relativePath()).setIrreplaceable(true);
  }

  /** A save may be split over directories, as in model/step100.pt and optim/step100.pt. */
  private void restoreOtherParts(ResumePlan.Builder plan, EntryVersion directory, Set<String> steps)
      throws IOException {
    CallerTree tree = history.tree();
    if (!tree.job().caller().may(directory.inode(), JobCaller.WRITE | JobCaller.SEARCH)) {
      return;
    }
    List<EntryVersion> removed = history.removedFrom(directory, sinceMillis);
    SaveNames parts = new SaveNames(removed.stream().map(EntryVersion::name).toList());
    for (EntryVersion entry : removed) {
      if (steps.contains(Arrays.toString(parts.step(entry.name())))
          && isPublished(entry.name())
          && tree.child(directory, entry.name()) == null
          && !history.totals(entry, sinceMillis).isLost()) {
        addChange(plan, entry, entry);
      }
    }
  }

  private static boolean isPublished(String name) {
    return !CheckpointNames.isUnrelated(name) && !CheckpointNames.isTemporary(name);
  }

  private static boolean isCheckpoint(EntryVersion entry) {
    String name = entry.name();
    return isStep(name) && isPublished(name) && !isPointer(name) && !entry.isEmptyFile();
  }

  /** Returns the names that a checkpoint has now. */
  private List<String> checkpoints() {
    return versions.keySet().stream()
        .filter(name -> isCheckpoint(last(name)) && !last(name).isRemoved())
        .toList();
  }

  private List<EntryVersion> versionsOf(String name) {
    return versions.getOrDefault(name, List.of());
  }

  private EntryVersion last(String name) {
    return versionsOf(name).get(versionsOf(name).size() - 1);
  }

  private Totals totals(String name) throws IOException {
    return history.totals(last(name), sinceMillis);
  }

  private List<String> seriesOf(String name) {
    return namesOfSeries.getOrDefault(names.series(name), List.of());
  }

  private boolean isInSeries(String name) {
    return versionsOf(name).size() > 1
        || seriesOf(name).stream().anyMatch(other -> !names.save(other).equals(names.save(name)));
  }

  /** Tells a step from the directory of a run, in which one save follows another. */
  private boolean isOneSave(String name) throws IOException {
    List<PendingUpload> files = lostBelow.getOrDefault(name, List.of());
    List<String> path = new ArrayList<>(List.of(name));
    path.addAll(files.get(0).namesBelow(last(name)));
    int index = last(name).isRemoved() || path.size() == 1 ? 0 : CheckpointNames.stepIndex(path);
    if (index >= 0 || !isInSeries(name)) {
      return index == 0 || (index < 0 && CheckpointNames.isTemporary(name));
    }
    ResumePlanner inside = new ResumePlanner(history, last(name), files);
    boolean hasRank0 =
        inside.seriesOf(path.get(1)).stream()
            .anyMatch(each -> Arrays.equals(inside.names.step(each), new long[] {0}));
    return versionsOf(name).size() > 1 || hasRank0 || !inside.isInSeries(path.get(1));
  }

  /** Whether a complete save has followed a lost one, both by its number and by its ctime. */
  private boolean isOutlived(String name) throws IOException {
    NavigableMap<long[], Totals> all =
        saves.computeIfAbsent(names.series(name), key -> new TreeMap<>(Arrays::compare));
    for (String other : all.isEmpty() ? seriesOf(name) : List.<String>of()) {
      all.merge(names.step(other), totals(other), Totals::plus);
    }
    long lostMillis = totals(name).lostMillis();
    return all.tailMap(names.step(name), false).values().stream()
        .filter(next -> !next.isLost() && next.removed() < next.entries())
        .anyMatch(
            next ->
                next.changedMillis() > lostMillis && !isUnfinished(next, all, names.step(name)));
  }

  /** An interrupted save has no mark, but fewer files than the lost one and its predecessor. */
  private static boolean isUnfinished(Totals save, NavigableMap<long[], Totals> all, long[] lost) {
    return lostAndPrevious(all, lost).allMatch(earlier -> save.files() < earlier.files());
  }

  private static Stream<Totals> lostAndPrevious(NavigableMap<long[], Totals> all, long[] lost) {
    return all.headMap(lost, true).descendingMap().values().stream().limit(2);
  }

  /** Returns what is to have a name. */
  private @Nullable EntryVersion choose(String name) throws IOException {
    List<EntryVersion> same = versionsOf(name);
    for (int at = same.size() - 1;
        at >= 0 && (!last(name).isRemoved() || mayReturn(last(name)));
        at--) {
      EntryVersion entry = same.get(at);
      if (!isOfLostSave(entry, at > 0 && same.get(at - 1).removedMillis() >= rewindMillis)) {
        return entry.isRemoved() && !DirectoryHistory.mayReturn(name) ? null : entry;
      }
    }
    return null;
  }

  /** Whether the removal of an entry, or of its contents, is undone. An empty file is a flag. */
  private boolean mayReturn(EntryVersion entry) {
    String name = entry.name();
    NavigableMap<long[], Totals> all = saves.get(names.series(name));
    if (all != null && !rewound.containsKey(names.series(name))) {
      return all.tailMap(names.step(name), true).values().stream().anyMatch(Totals::isLost);
    }
    return rewindMillis != NEVER
        && isPublished(name)
        && (all != null || isStep(name) || (entry.isRemoved() && !entry.isEmptyFile()));
  }

  private boolean isOfLostSave(EntryVersion entry, boolean hasReplaced) throws IOException {
    String name = entry.name();
    long[] lostStep = rewound.get(names.series(name));
    if (!entry.isRemoved()
        && !lostNames.contains(name)
        && (entry.isDirectory() ? lostStep == null : CheckpointNames.isUnrelated(name))) {
      return false;
    }
    Totals totals = history.totals(entry, sinceMillis);
    if (totals.isLost() || rewindMillis == NEVER) {
      return totals.isLost();
    }
    if (isPointer(name) || entry.inode().getType() == FileType.SYMLINK) {
      // Without its former content, the mtime can only make the resume fail.
      boolean isNew =
          isPointer(name)
              && !entry.isRemoved()
              && Math.min(entry.changedMillis(), entry.modifiedMillis()) >= rewindMillis;
      return (hasReplaced || isNew) && !hasLaterStep() && !pointsPastLoss(entry);
    }
    boolean isAfterLoss =
        !entry.isRemoved() && Math.max(entry.changedMillis(), totals.changedMillis()) > lossMillis;
    NavigableMap<long[], Totals> all = saves.get(names.series(name));
    if (all != null && lostStep != null) {
      Totals lost = all.getOrDefault(lostStep, totals);
      Totals save = all.getOrDefault(names.step(name), totals);
      if (totals.discarded() > 0 && save.files() < lost.files()) {
        return true; // what was given up was no mere by-product
      }
      if (Arrays.compare(names.step(name), lostStep) > 0) {
        if (lostSaves.contains(names.save(name))) {
          return !isAfterLoss;
        }
        if (!isUnfinished(save, all, lostStep)
            || (save.files() > 0 && save.changedMillis() < rewindMillis)) {
          return false;
        }
        // The lost save may have ended before it wrote a marker such as _SUCCESS.
        boolean hasUnwrittenFile =
            lostAndPrevious(all, lostStep).allMatch(earlier -> save.empty() > earlier.empty());
        if (!isAfterLoss || save.files() == 0 || hasUnwrittenFile) {
          return true;
        }
        if (all.lowerKey(lostStep) != null && !hasPointer()) {
          doubts.put(name, "it was written after the loss, but has fewer files than earlier steps");
        }
      }
    }
    if (isAfterLoss) {
      if (!lostNames.contains(name) && lostSaves.contains(names.save(name)) && !hasPointer()) {
        doubts.put(name, "it was written after the loss, but another rank's part is lost");
      }
      return false;
    }
    boolean isSmall = !entry.isDirectory() && entry.inode().getLength() <= SMALL_BYTES_MAX;
    boolean isOtherRank =
        !lostNames.contains(name)
            && lostSaves.contains(isSmall ? names.stem(name) : names.save(name));
    return (isOtherRank && (hasReplaced || names.step(name).length > 0))
        || (isSmall
            && !rewound.isEmpty()
            && (hasReplaced || CheckpointNames.isUnfinishedMarker(name)));
  }

  private boolean hasPointer() {
    return versions.keySet().stream().anyMatch(CheckpointNames::isPointer);
  }

  /** Whether a link or {@code latest} was written after the loss, for a step that stays. */
  private boolean pointsPastLoss(EntryVersion pointer) throws IOException {
    if (pointer.isRemoved()
        || Math.min(pointer.changedMillis(), pointer.modifiedMillis()) <= lossMillis) {
      return false;
    }
    if (pointer.inode().getType() == FileType.SYMLINK
        && Arrays.stream(FileNameCodec.of(pointer.inode().getSymlinkTarget()).split("/", -1))
            .noneMatch(
                name -> lostBelow.containsKey(name) || lostSaves.contains(names.save(name)))) {
      return true;
    }
    // A job cannot read the file, so it takes a new step for the one that the file names.
    for (String name : checkpoints()) {
      long[] step = names.step(name);
      if (step.length > 0
          && rewound.values().stream().noneMatch(lost -> Arrays.equals(step, lost))
          && !lostSaves.contains(names.save(name))
          && totals(name).changedMillis() > lossMillis
          && last(name).inode().getType() != FileType.SYMLINK
          && !isOfLostSave(last(name), false)) {
        return true;
      }
    }
    return false;
  }

  /** Whether the lost steps are by-products of a series that has continued. */
  private boolean hasLaterStep() throws IOException {
    for (String name : rewound.isEmpty() ? List.<String>of() : checkpoints()) {
      boolean isLater =
          rewound.values().stream().allMatch(lost -> Arrays.compare(names.step(name), lost) > 0);
      if (isLater
          && !saves.containsKey(names.series(name))
          && totals(name).changedMillis() > rewindMillis) {
        return true;
      }
    }
    return false;
  }

  /** Whether a job would start from the beginning if it had only the other entries. */
  private boolean isNeeded(String name, Collection<EntryVersion> others) {
    if (isLast(name) && isPublished(name)) {
      // A restarted Lightning job saves last-v1.ckpt beside last.ckpt.
      return isPointer(name)
          || others.stream().noneMatch(other -> isCheckpoint(other) && isLast(other.name()));
    }
    return lostNames.contains(name)
        && lostSaves.contains(names.save(name))
        && others.stream()
            .filter(other -> !names.save(other.name()).equals(names.save(name)))
            .noneMatch(
                other ->
                    isCheckpoint(other)
                        || names.series(other.name()).equals(names.series(name))
                        || (other.isRemoved() && !isPointer(other.name())));
  }

  private void addChange(ResumePlan.Builder plan, EntryVersion last, @Nullable EntryVersion wanted)
      throws IOException {
    ResumePlan.Change.Builder change = ResumePlan.Change.newBuilder().setPath(last.relativePath());
    if (!last.isRemoved() && !last.equals(wanted)) {
      history.tree().requireMovable(last, true);
      change.setAside(last.inode().getId()).setAsideModifiedMillis(last.modifiedMillis());
    }
    if (wanted != null && (wanted.isRemoved() || mayReturn(wanted))) {
      Totals totals = history.totals(wanted, sinceMillis);
      if (totals.removed() > 0) {
        change
            .setRestored(wanted.inode().getId())
            .setSinceMillis(sinceMillis)
            .setWhole(wanted.isRemoved())
            .setEntries(totals.entries());
        if (names.step(wanted.name()).length > 0) {
          restoredSteps.add(Arrays.toString(names.step(wanted.name())));
        }
      }
    }
    if (change.getAside() != 0 || change.getRestored() != 0) {
      plan.addChanges(change);
    }
  }
}
