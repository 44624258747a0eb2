package io.curvefs.metaserver.integrity;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.store.DamageMarker;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.RocksDbFiles;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaRepair;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The replicas of this server that are damaged, and the files that their repairs have set aside.
 *
 * <p>Invariant: <b>a damaged replica runs only if it is the last copy of its group, and its files
 * stay as they are until the other members have proved that they can do without it.</b> Only a read
 * error can end without a repair, once all files have been verified again. The server keeps the
 * files of each replica's last repair for a week, unless it needs their space. Thread-safe.
 */
public final class DamagedReplicas {
  private static final Logger log = LoggerFactory.getLogger(DamagedReplicas.class);

  /** How long a repair is remembered, and its files are kept. */
  private static final Duration RETENTION = Duration.ofDays(7);

  /** A disk that has damaged one replica this often within {@link #RETENTION} needs an admin. */
  static final int REPAIRS_MAX = 3;

  /** With less free space, {@code curvefs cluster} calls a disk nearly full. */
  private static final long FREE_BYTES_MIN = 2L << 30;

  /** Copying a replica is expensive, so a disk with read errors gets this long to recover first. */
  private static final Duration READ_ERROR_GRACE = Duration.ofMinutes(1);

  /**
   * @param isRepairDue false while a read error may still be a brief one
   */
  private record Damage(String problem, long sinceMillis, boolean isRepairDue) {}

  private final DataDirectory directory;
  private final WallClock clock;

  /** What is damaged, by the number of the group. */
  @GuardedBy("this")
  private final Map<Integer, Damage> problems = new TreeMap<>();

  private volatile List<ReplicaRepair> repairs = List.of();

  public DamagedReplicas(DataDirectory directory, WallClock clock) {
    this.directory = directory;
    this.clock = clock;
  }

  private DamageMarker marker(RaftGroupId group) {
    return new DamageMarker(directory.group(group));
  }

  /**
   * Finds the replicas that were marked as damaged before this start.
   *
   * @throws IOException if one is missing, and no other server could repair it
   */
  public void load() throws IOException {
    for (RaftGroupId group : directory.absentGroups()) { // a sole server hosts all groups
      requireOtherServers(
          "group %s is damaged (%s is missing or empty)".formatted(group, directory.group(group)));
    }
    for (RaftGroupId group : directory.groups()) {
      String problem = marker(group).problem();
      if (problem != null) {
        remember(group, problem);
      }
    }
    readRepairs();
  }

  /**
   * Records damage that prevented a replica's start. Each start finds it again, so it needs no
   * marker, and an admin who puts a missing file back needs only to restart the server.
   *
   * @throws IOException with the advice for the admin, if no other server could repair the replica
   */
  public synchronized void add(RaftGroupId group, String problem) throws IOException {
    if (isOnlyServer()) {
      throw lastCopyFailed(group, problem);
    }
    remember(group, problem);
  }

  private synchronized void remember(RaftGroupId group, String problem) {
    if (isNews(group, problem)) {
      problems.put(
          group.value(), new Damage(problem, clock.millis(), !DamageMarker.isReadError(problem)));
      if (DamageMarker.isLaggingLog(problem)) {
        log.warn(
            "the replica of group {} must catch up from the other members ({})", group, problem);
        return;
      }
      log.error(
          "the replica of group {} on this server is damaged ({}). 'curvefs cluster' shows what happens next; see 'Damaged data' in docs/operating/recover.md",
          group,
          problem);
    }
  }

  /** The first problem counts, except that any other replaces a read error. */
  public synchronized boolean isNews(RaftGroupId group, String problem) {
    return !contains(group) || (isUnreadable(group) && !DamageMarker.isReadError(problem));
  }

  /** Whether the only known problem of a replica is that reading it has failed. */
  public synchronized boolean isUnreadable(RaftGroupId group) {
    Damage damage = problems.get(group.value());
    return damage != null && DamageMarker.isReadError(damage.problem);
  }

  /** Records that an unreadable replica has failed another verification. */
  public synchronized void onStillDamaged(RaftGroupId group, String problem) throws IOException {
    Damage damage = problems.get(group.value());
    if (damage != null && isUnreadable(group)) {
      problems.put(
          group.value(),
          new Damage(damage.problem, damage.sinceMillis, hasPersisted(damage.sinceMillis)));
      mark(group, problem);
    }
  }

  private boolean hasPersisted(long sinceMillis) {
    return Math.abs(clock.millis() - sinceMillis) >= READ_ERROR_GRACE.toMillis();
  }

  /** Records that all files of an unreadable replica are sound. Any other damage stays. */
  public synchronized void onVerified(RaftGroupId group) throws IOException {
    if (isUnreadable(group)) {
      marker(group).clear();
      problems.remove(group.value());
      log.warn("the replica of group {} can be read again, and is sound; check this disk", group);
    }
  }

  /** Like {@link #add}, for damage in a running replica, which its next start might not notice. */
  public synchronized void mark(RaftGroupId group, String problem) throws IOException {
    if (!isNews(group, problem)) {
      return;
    }
    try {
      marker(group).set(problem);
    } catch (IOException e) {
      throw new IOException(
          "group %s is damaged (%s), and its disk is not writable (%s): replace the disk; see docs/operating/recover.md"
              .formatted(group, problem, e.getMessage()),
          e);
    }
    remember(group, problem);
  }

  /** Clears the marker of the Raft logs if it records a read error, and they are sound now. */
  public void verifyUnreadableLogs() throws IOException {
    DamageMarker logs = new DamageMarker(directory.logs());
    String problem = logs.problem();
    if (problem != null && DamageMarker.isReadError(problem)) {
      try {
        RocksDbFiles.verifyClosed(directory.logs());
        logs.clear();
        log.warn("the Raft logs can be read again; check this disk");
      } catch (DamagedDataException e) {
        if (!DamageMarker.isReadError(String.valueOf(e.getMessage()))) {
          logs.set(String.valueOf(e.getMessage()));
        }
      }
    }
  }

  /**
   * Marks all replicas as damaged, and sets the Raft logs aside, so that an empty store can replace
   * them.
   *
   * @param othersCommit whether a group commits an entry without this server
   * @throws IOException with the advice for the admin, if the server cannot continue
   */
  public void onLogsDamaged(DamagedDataException damage, Predicate<RaftGroupId> othersCommit)
      throws IOException {
    String problem = String.valueOf(damage.getMessage());
    requireOtherServers("the Raft logs are damaged (" + problem + ")");
    DamageMarker logs = new DamageMarker(directory.logs());
    if (DamageMarker.isReadError(problem)) {
      if (logs.problem() == null) {
        logs.set(problem);
      }
      // Shared storage can fail on all servers at once, which must not all give up their logs.
      if (!hasPersisted(Files.getLastModifiedTime(logs.file()).toMillis())
          || !directory.groups().stream().allMatch(othersCommit)) {
        throw new IOException(
            ("the Raft logs are damaged (%s), unless the read error is temporary: start this server again. It continues once it can read"
                    + " them. After a minute of read errors, it repairs them if the other servers are running; see 'Damaged data' in docs/operating/recover.md")
                .formatted(problem));
      }
    }
    if (logs.repairs().stream().filter(this::isRecent).count() >= REPAIRS_MAX) {
      throw new IOException(
          "the Raft logs are damaged (%s), and were already repaired %d times this week: replace the disk; see docs/operating/recover.md"
              .formatted(problem, REPAIRS_MAX));
    }
    for (RaftGroupId group : directory.groups()) {
      mark(group, DamageMarker.asPermanent(problem));
    }
    logs.setAside(problem, clock.millis());
    logs.clear();
  }

  private void requireOtherServers(String problem) throws IOException {
    if (isOnlyServer()) {
      throw withoutCopy(problem);
    }
  }

  private boolean isOnlyServer() {
    return directory.servers().size() <= 1 && !directory.isJoining();
  }

  /** Returns the advice for a server that must exit, because a group's last copy cannot run. */
  public IOException lastCopyFailed(RaftGroupId group, String problem) {
    String cause = problem.replace(DamageMarker.LAGGING_LOG, ""); // it has no followers
    return withoutCopy("group " + group + " is damaged (" + cause + ")");
  }

  private IOException withoutCopy(String problem) {
    return new IOException(
        ("%s, and no other metaserver has a copy. %sTo continue with what is still readable, run"
                + " 'curvefs cluster rebuild --data-dir %s', which first shows what would be lost."
                + " To return to a backup, use 'curvefs recover' or 'curvefs restore'; see 'Damaged"
                + " data' in docs/operating/recover.md")
            .formatted(
                problem,
                DamageMarker.isReadError(problem)
                    ? "If the read error is temporary, just start this server again. "
                    : "",
                directory.root()));
  }

  /** Whether a replica is sound as far as is known, or certain to be the last copy of its group. */
  public boolean mayStart(RaftGroupId group) {
    return !contains(group) || isOnlyServer();
  }

  public synchronized List<RaftGroupId> groups() {
    return problems.keySet().stream().map(RaftGroupId::new).toList();
  }

  public synchronized boolean contains(RaftGroupId group) {
    return problems.containsKey(group.value());
  }

  /** Returns the damaged replicas that this server may repair without an admin. */
  public synchronized List<RaftGroupId> repairable() {
    return problems.entrySet().stream()
        .filter(damaged -> damaged.getValue().isRepairDue && !needsAdmin(damaged.getKey()))
        .map(damaged -> new RaftGroupId(damaged.getKey()))
        .toList();
  }

  private boolean needsAdmin(int group) {
    return repairs.stream().filter(repair -> repair.getGroup() == group).count() >= REPAIRS_MAX;
  }

  /** Empties a damaged replica's directory. It stays marked until {@link #onReplaced}. */
  public synchronized void setAside(RaftGroupId group) throws IOException {
    Damage damage = problems.get(group.value());
    marker(group).setAside(damage == null ? "" : damage.problem, clock.millis());
    problems.remove(group.value());
    readRepairs();
  }

  /**
   * Records that an empty replica has started in place of a damaged one. Only now does the
   * directory list its members, without which a restarted server could take itself for the only
   * one.
   */
  public synchronized void onReplaced(RaftGroupId group) throws IOException {
    if (!contains(group)) {
      String problem = marker(group).problem();
      marker(group).clear();
      if (problem != null && DamageMarker.isLaggingLog(problem)) {
        log.info("the replica of group {} is being copied again from the other members", group);
        return;
      }
      log.warn(
          "the damaged replica of group {} is being copied again from the other members. Its old files stay in {} for up to a week; check this disk",
          group,
          directory.group(group));
    }
  }

  /** Forgets the damage of a replica whose directory has been deleted. */
  public synchronized void forget(RaftGroupId group) {
    problems.remove(group.value());
  }

  /** Deletes the files of old repairs. Call it regularly. */
  public synchronized void expire(long freeBytes) throws IOException {
    if (repairs.isEmpty()) {
      return;
    }
    List<DamageMarker> markers =
        new ArrayList<>(directory.groups().stream().map(this::marker).toList());
    if (problems.isEmpty()) { // otherwise a rebuild may need the old logs
      markers.add(new DamageMarker(directory.logs()));
    }
    for (DamageMarker marker : markers) {
      for (DamageMarker.SetAside repair : marker.repairs()) {
        if (!isRecent(repair)) {
          LocalFiles.deleteTree(repair.directory());
        } else if (freeBytes < FREE_BYTES_MIN) {
          repair.deleteFiles();
        }
      }
    }
    readRepairs();
  }

  private boolean isRecent(DamageMarker.SetAside repair) {
    return clock.millis() - repair.millis() < RETENTION.toMillis();
  }

  private void readRepairs() throws IOException {
    List<ReplicaRepair> found = new ArrayList<>();
    for (RaftGroupId group : directory.groups()) {
      for (DamageMarker.SetAside repair : marker(group).repairs()) {
        found.add(
            ReplicaRepair.newBuilder()
                .setGroup(group.value())
                .setMillis(repair.millis())
                .setProblem(repair.problem())
                .build());
      }
    }
    found.sort(Comparator.comparingLong(ReplicaRepair::getMillis));
    repairs = List.copyOf(found);
  }

  /** Returns the repairs of the last week, oldest first. */
  public List<ReplicaRepair> repairs() {
    return repairs;
  }

  /** Describes each damaged replica. */
  public synchronized List<ReplicaIntegrity> all() {
    return problems.entrySet().stream()
        .map(
            damaged ->
                ReplicaIntegrity.newBuilder()
                    .setGroup(damaged.getKey())
                    .setState(ReplicaIntegrity.State.DAMAGED)
                    .setProblem(damaged.getValue().problem)
                    .setUnreadable(DamageMarker.isReadError(damaged.getValue().problem))
                    .setNeedsAdmin(needsAdmin(damaged.getKey()))
                    .build())
        .toList();
  }
}
