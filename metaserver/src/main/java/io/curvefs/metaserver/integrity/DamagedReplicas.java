package io.curvefs.metaserver.integrity;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.store.DamageMarker;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaRepair;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The replicas of this server that are damaged, and the files that their repairs have set aside.
 *
 * <p>Invariant: <b>a damaged replica does not run, and its files stay as they are until the other
 * members have proved that they can do without it.</b> The server keeps the files of each replica's
 * last repair for a week, unless it needs their space. Thread-safe.
 */
public final class DamagedReplicas {
  private static final Logger log = LoggerFactory.getLogger(DamagedReplicas.class);

  /** How long a repair is remembered, and its files are kept. */
  private static final Duration RETENTION = Duration.ofDays(7);

  /** A disk that has damaged one replica this often within {@link #RETENTION} needs an admin. */
  static final int REPAIRS_MAX = 3;

  /** With less free space, {@code curvefs cluster} calls a disk nearly full. */
  private static final long FREE_BYTES_MIN = 2L << 30;

  private final DataDirectory directory;
  private final WallClock clock;

  /** What is damaged, by the number of the group. */
  @GuardedBy("this")
  private final Map<Integer, String> problems = new TreeMap<>();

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
   * @throws IOException if there is one, or one is missing, and no other server could repair it
   */
  public void load() throws IOException {
    for (RaftGroupId group : directory.absentGroups()) { // a sole server hosts all groups
      requireOtherServers(
          "group %s is damaged (%s is missing or empty)".formatted(group, directory.group(group)));
    }
    for (RaftGroupId group : directory.groups()) {
      String problem = marker(group).problem();
      if (problem != null) {
        add(group, problem);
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
    requireOtherServers("group " + group + " is damaged (" + problem + ")");
    if (problems.putIfAbsent(group.value(), problem) == null) {
      log.error(
          "the replica of group {} on this server is damaged ({}). It is stopped, and will be copied again once the other members have a leader. If they cannot elect one, see 'Damaged data' in docs/operating/recover.md",
          group,
          problem);
    }
  }

  /** Like {@link #add}, for damage in a running replica, which its next start might not notice. */
  public synchronized void mark(RaftGroupId group, String problem) throws IOException {
    try {
      marker(group).set(problem);
    } catch (IOException e) {
      throw new IOException(
          "group %s is damaged (%s), and its disk is not writable (%s): replace the disk; see docs/operating/recover.md"
              .formatted(group, problem, e.getMessage()),
          e);
    }
    add(group, problem);
  }

  /**
   * Marks all replicas as damaged, and sets the Raft logs aside, so that an empty store can replace
   * them.
   *
   * @throws IOException with the advice for the admin, if the server cannot continue
   */
  public void onLogsDamaged(DamagedDataException damage) throws IOException {
    String problem = String.valueOf(damage.getMessage());
    requireOtherServers("the Raft logs are damaged (" + problem + ")");
    DamageMarker logs = new DamageMarker(directory.logs());
    if (logs.repairs().stream().filter(this::isRecent).count() >= REPAIRS_MAX) {
      throw new IOException(
          "the Raft logs are damaged (%s), and were already repaired %d times this week: replace the disk; see docs/operating/recover.md"
              .formatted(problem, REPAIRS_MAX));
    }
    for (RaftGroupId group : directory.groups()) {
      mark(group, problem);
    }
    logs.setAside(problem, clock.millis());
    logs.clear();
  }

  private void requireOtherServers(String problem) throws IOException {
    if (directory.servers().size() <= 1 && !directory.isJoining()) {
      throw new IOException(
          ("%s, and no other metaserver has a copy. To continue with what is still readable, run"
                  + " 'curvefs cluster rebuild --data-dir %s', which first shows what would be lost."
                  + " To return to a backup, use 'curvefs recover' or 'curvefs restore'; see 'Damaged"
                  + " data' in docs/operating/recover.md")
              .formatted(problem, directory.root()));
    }
  }

  public synchronized boolean contains(RaftGroupId group) {
    return problems.containsKey(group.value());
  }

  /** Returns the damaged replicas that this server may repair without an admin. */
  public synchronized List<RaftGroupId> repairable() {
    return problems.keySet().stream()
        .filter(group -> !needsAdmin(group))
        .map(RaftGroupId::new)
        .toList();
  }

  private boolean needsAdmin(int group) {
    return repairs.stream().filter(repair -> repair.getGroup() == group).count() >= REPAIRS_MAX;
  }

  /** Empties a damaged replica's directory. It stays marked until {@link #onReplaced}. */
  public synchronized void setAside(RaftGroupId group) throws IOException {
    marker(group).setAside(problems.getOrDefault(group.value(), ""), clock.millis());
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
      marker(group).clear();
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
                    .setProblem(damaged.getValue())
                    .setNeedsAdmin(needsAdmin(damaged.getKey()))
                    .build())
        .toList();
  }
}
