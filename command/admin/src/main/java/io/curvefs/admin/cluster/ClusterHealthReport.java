package io.curvefs.admin.cluster;

import io.curvefs.admin.cluster.ReportedClusterStatus.InlineBacklog;
import io.curvefs.admin.cluster.ReportedClusterStatus.MetaserverStatus;
import io.curvefs.admin.cluster.ReportedClusterStatus.ServerHealthState;
import io.curvefs.admin.support.BackupStatusReport;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.admin.support.TimeFormat;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.BalanceStep;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.GroupBalance;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ReplicaMove;
import io.curvefs.proto.ServerBalance;
import io.curvefs.runtime.rpc.HostPort;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/** Lists a cluster's problems with their fixes, and its ongoing operations, one line each. */
public final class ClusterHealthReport {
  /** A server whose last heartbeat is this recent may still be running. */
  private static final Duration RECENT_HEARTBEAT_AGE = Duration.ofSeconds(2);

  /** Small writes are normally uploaded within seconds. */
  private static final Duration BACKLOG_AGE_MAX = Duration.ofMinutes(1);

  /**
   * Advice for servers that are down. In the singular form, "ID" is replaced by the server's id.
   */
  private enum DownServerAdvice {
    START("start it", "start them"),
    START_OR_REACH(
        "start it, or if it is running, check why this host cannot reach its port",
        "start them, or if they are running, check why this host cannot reach their ports"),
    START_OR_REPLACE(
        "start it, or if it is permanently lost, run 'curvefs cluster replace ID'",
        "start them, or run 'curvefs cluster replace ID' for each that is permanently lost"),
    START_OR_JOIN(
        "start it, or start a new server with --join to take over its replicas",
        "start them, or start new servers with --join to take over their replicas"),
    IS_COPIED(
        "its replicas are being rebuilt on other servers; start it, or remove it with"
            + " 'curvefs cluster remove ID'",
        "their replicas are being rebuilt on other servers; start them, or remove them"
            + " with 'curvefs cluster remove ID'"),
    START_OR_FORGET(
        "start it, or remove it with 'curvefs cluster remove ID'",
        "start them, or remove them with 'curvefs cluster remove ID'"),
    IS_LEAVING(
        "its replicas are being rebuilt on other servers, then it will be removed",
        "their replicas are being rebuilt on other servers, then they will be removed");

    private final String one;
    private final String many;

    DownServerAdvice(String one, String many) {
      this.one = one;
      this.many = many;
    }

    String text(List<MetaserverStatus> servers) {
      return servers.size() == 1 ? one.replace("ID", Integer.toString(servers.get(0).id())) : many;
    }
  }

  private final ReportedClusterStatus view;

  /** Problems, most urgent first. */
  private final List<String> problems = new ArrayList<>();

  private final List<String> notes = new ArrayList<>();

  /** Servers that an earlier line already advises starting. */
  private final Set<MetaserverStatus> named = new HashSet<>();

  /** Whether some group has a running replica, but too few for a quorum. */
  private boolean hasLostMajority;

  public ClusterHealthReport(ReportedClusterStatus view, Instant now) {
    this.view = view;
    if (view.problem() != null) {
      checkCoordinatorDown(view.problem());
    }
    checkLeaders();
    checkSplit();
    problems.addAll(ReplicaIntegrityReport.problems(view.servers(), this::hasLeader));
    if (hasLostMajority) {
      notes.add(
          "if a majority of the metaservers has lost its disks for good, run 'curvefs cluster rebuild' on a survivor;"
              + " see docs/operating/recover.md");
    }
    checkHungDisks();
    checkConnectivity();
    // A full disk may be the reason why a server is behind or cut off, so no state hides it.
    List<MetaserverStatus> full =
        view.servers().stream().filter(MetaserverStatus::hasFullDisk).toList();
    checkDisks(
        full,
        full.stream().allMatch(server -> server.leads().isEmpty())
            ? "full, so other servers lead all groups"
            : "full, so nothing new can be created");
    checkDownServers();
    checkReplicaCounts();
    checkLag();
    checkDisks(
        view.servers().stream().filter(MetaserverStatus::hasNearlyFullDisk).toList(),
        "nearly full");
    noteCopies();
    noteLeaving();
    notePause(now);
    checkBacklog();
    notes.addAll(ReplicaIntegrityReport.repairs(view.servers(), now));
    view.fileSystems().forEach(this::noteBackups);
  }

  public boolean isHealthy() {
    return problems.isEmpty();
  }

  /** Returns the problems with their fixes, the most urgent first. */
  public List<String> problems() {
    return List.copyOf(problems);
  }

  /** Returns the ongoing operations, and the warnings that leave the cluster healthy. */
  public List<String> notes() {
    return List.copyOf(notes);
  }

  /** Returns the report, which has at least one line. */
  public List<String> lines() {
    List<String> lines = new ArrayList<>(problems);
    lines.addAll(notes);
    if (isHealthy()) {
      lines.add(0, notes.isEmpty() ? "healthy" : "healthy; " + lines.remove(0));
    }
    return lines;
  }

  private void checkCoordinatorDown(String problem) {
    List<MetaserverStatus> down = servers(ServerHealthState.DOWN);
    named.addAll(down);
    // A server with a new disk responds, but has no replica.
    long survivors =
        view.servers().stream()
            .filter(server -> server.isResponding() && server.groups() > 0)
            .count();
    hasLostMajority = survivors > 0 && view.servers().size() - survivors >= Math.min(2, survivors);
    List<MetaserverStatus> damaged = damagedIn(0);
    if (!damaged.isEmpty() && !hasLeader(0)) {
      problems.add(
          "group 0 has no leader, so nothing can be read or written: "
              + damageAdvice(damaged, down));
      hasLostMajority = false; // the manual's section gives the steps for that case too
    } else if (down.isEmpty()) {
      problems.add(problem);
    } else if (down.size() == view.servers().size()) {
      problems.add(
          "no metaserver responds: start "
              + (down.size() == 1 ? "it" : "them")
              + ", or pass other addresses with --meta");
      notes.add(problem);
    } else {
      problems.add("no quorum, so nothing can be read or written: start " + names(down, "and"));
      if (survivors == 0) {
        notes.add(
            "in a new cluster, a server also appears down while it waits for the first server's"
                + " token: its log has the command that copies the token");
      }
    }
  }

  private void checkBacklog() {
    InlineBacklog total =
        view.servers().stream()
            .map(MetaserverStatus::backlog)
            .reduce(InlineBacklog.NONE, InlineBacklog::plus);
    if (total.bytes() == 0) {
      return;
    }
    String summary =
        "%s of small writes are waiting for their upload, the oldest for %s"
            .formatted(ByteSize.text(total.bytes()), DurationFormat.approximate(total.age()));
    List<MetaserverStatus> stuck =
        view.servers().stream()
            .filter(server -> server.backlog().age().compareTo(BACKLOG_AGE_MAX) >= 0)
            .toList();
    if (stuck.isEmpty()) {
      notes.add(summary);
    } else {
      problems.add(
          summary
              + ": look for object store errors in the log of "
              + names(stuck, "and")
              + ", then restore write access to the bucket or correct its endpoint or keys with 'curvefs fs set'");
    }
  }

  /** Not a problem, because rolling restarts wait for a healthy cluster. */
  private void noteBackups(FileSystemStatus status) {
    BackupStatusReport.laterHistory(status).ifPresent(notes::add);
    BackupStatusReport.salvage(status).ifPresent(notes::add);
    BackupStatusReport.failure(status).ifPresent(notes::add);
    BackupStatusReport.holdLimitWarning(status).ifPresent(notes::add);
  }

  private void checkLeaders() {
    Map<String, List<Integer>> leaderless = new LinkedHashMap<>();
    for (GroupInfo group : view.routing().getGroupsList()) {
      if (!hasLeader(group.getId())) {
        leaderless
            .computeIfAbsent(leaderAdvice(group), absent -> new ArrayList<>())
            .add(group.getId());
      }
    }
    leaderless.forEach(
        (advice, groups) ->
            problems.add(
                groups(groups)
                    + (groups.size() == 1 ? " has no leader, its" : " have no leader, their")
                    + " files are unavailable: "
                    + advice));
  }

  /** A sealed group still has a Raft leader, but serves nothing until its split has finished. */
  private void checkSplit() {
    for (BalanceStep step : view.balance().getInProgressList()) {
      if (step.getKind() == BalanceStep.Kind.SPLIT && !step.getProblem().isEmpty()) {
        problems.add(
            "the split of group %d is delayed, so its files may be unavailable and backups wait: %s. The split finishes by itself once that is fixed"
                .formatted(step.getGroup(), step.getProblem()));
      }
    }
  }

  /**
   * Returns whether the group has a leader, according to current or recent reports from the
   * servers.
   */
  private boolean hasLeader(int group) {
    Set<Integer> reported = new HashSet<>();
    view.balance().getGroupsList().stream()
        .filter(known -> known.getGroup() == group)
        .forEach(known -> reported.add(known.getLeader()));
    return view.servers().stream()
        .filter(server -> !server.integrity().isDamaged(group))
        .anyMatch(
            server ->
                server.leads().contains(group)
                    || (server.isResponding() && reported.contains(server.id())));
  }

  private String leaderAdvice(GroupInfo group) {
    Set<Integer> unknown = new TreeSet<>(group.getServersList());
    view.servers().forEach(server -> unknown.remove(server.id()));
    if (!unknown.isEmpty()) {
      return "start " + list(unknown, "and") + " for the first time";
    }
    List<MetaserverStatus> down =
        servers(ServerHealthState.DOWN).stream()
            .filter(server -> group.getServersList().contains(server.id()))
            .toList();
    int members = group.getServersCount();
    List<MetaserverStatus> damaged = damagedIn(group.getId());
    int missing = members / 2 + 1 - (members - down.size() - damaged.size());
    if (missing <= 0) {
      return "an election is in progress, try again in a few seconds";
    }
    if (!damaged.isEmpty()) {
      List<MetaserverStatus> toStart = missing <= down.size() ? down : List.of();
      named.addAll(toStart);
      return damageAdvice(damaged, toStart);
    }
    named.addAll(down);
    hasLostMajority |= down.size() < members;
    return missing == down.size()
        ? "start " + names(down, "and")
        : missing == 1
            ? "start " + names(down, "or")
            : "start " + missing + " of " + names(down, "and");
  }

  private List<MetaserverStatus> damagedIn(int group) {
    return view.servers().stream().filter(server -> server.integrity().isDamaged(group)).toList();
  }

  /** Returns the advice for a group whose damaged replicas keep it from electing a leader. */
  private static String damageAdvice(List<MetaserverStatus> damaged, List<MetaserverStatus> down) {
    return (damaged.size() == 1
                ? "the replica on %s is damaged; "
                : "the replicas on %s are damaged; ")
            .formatted(names(damaged, "and"))
        + (down.isEmpty() ? "" : "start " + names(down, "and") + ", or ")
        + "see "
        + ReplicaIntegrityReport.MANUAL;
  }

  /** Reports servers that are running but could not contribute to a quorum. */
  private void checkConnectivity() {
    Map<List<MetaserverStatus>, List<MetaserverStatus>> byTargets = new LinkedHashMap<>();
    for (MetaserverStatus server : view.servers()) {
      List<MetaserverStatus> targets =
          view.servers().stream()
              .filter(other -> server.links().unreachable().contains(other.id()))
              .toList();
      if (!targets.isEmpty()) {
        byTargets.computeIfAbsent(targets, absent -> new ArrayList<>()).add(server);
      }
    }
    byTargets.forEach(
        (targets, sources) ->
            problems.add(
                "%s cannot connect to the Raft port of %s (%s): check the network and firewall before you stop any server"
                    .formatted(
                        names(sources, "and"),
                        names(targets, "and"),
                        targets.stream()
                            .map(
                                target ->
                                    new HostPort(
                                            target.address().host(), target.address().port() + 1)
                                        .toString())
                            .collect(Collectors.joining(", ")))));
    for (MetaserverStatus server : view.servers()) {
      String name = names(List.of(server), "");
      if (!server.links().leaderless().isEmpty()) {
        problems.add(
            "%s has no contact with the leader of %s: if it has just started, wait; otherwise check the network before you stop another server"
                .formatted(name, groups(server.links().leaderless().stream().sorted().toList())));
      } else if (server.missesHeartbeats()) {
        problems.add(
            name
                + " is running, but its heartbeats do not reach the coordinator: check the network and its log before you stop another server");
      }
    }
  }

  private void checkHungDisks() {
    for (MetaserverStatus server : servers(ServerHealthState.HUNG)) {
      problems.add(
          "the disk of %s has not completed a write for %s: check the kernel log (dmesg) there, and stop no other server until it is fixed"
              .formatted(
                  names(List.of(server), ""), DurationFormat.approximate(server.logWriteAge())));
    }
  }

  private void checkDisks(List<MetaserverStatus> full, String how) {
    if (!full.isEmpty()) {
      String words =
          full.size() == 1
              ? "the disk of %s is %s: enlarge it, or remove files"
              : "the disks of %s are %s: enlarge them, or remove files";
      problems.add(words.formatted(names(full, "and"), how));
    }
  }

  private void checkDownServers() {
    Map<DownServerAdvice, List<MetaserverStatus>> down = new EnumMap<>(DownServerAdvice.class);
    for (MetaserverStatus server : servers(ServerHealthState.DOWN)) {
      if (!named.contains(server)) {
        down.computeIfAbsent(adviceFor(server), absent -> new ArrayList<>()).add(server);
      }
    }
    down.forEach(
        (remedy, servers) ->
            problems.add(
                names(servers, "and")
                    + (servers.size() == 1 ? " is down: " : " are down: ")
                    + remedy.text(servers)));
  }

  private DownServerAdvice adviceFor(MetaserverStatus server) {
    ServerBalance coordinatorInfo = server.coordinatorInfo();
    if (server.isLeaving()) {
      return DownServerAdvice.IS_LEAVING;
    }
    if (server.groups() == 0) {
      return DownServerAdvice.START_OR_FORGET;
    }
    if (coordinatorInfo == null || !coordinatorInfo.hasHeartbeatAgeMillis()) {
      return DownServerAdvice.START;
    }
    if (!coordinatorInfo.getAwaitingHeartbeat()
        && coordinatorInfo.getHeartbeatAgeMillis() < RECENT_HEARTBEAT_AGE.toMillis()) {
      return DownServerAdvice.START_OR_REACH;
    }
    if (view.balance().getReplicas() == 0) { // the cluster will not replace it automatically
      return DownServerAdvice.START;
    }
    if (view.routing().getMovesList().stream().anyMatch(move -> move.getRemove() == server.id())) {
      return DownServerAdvice.IS_COPIED;
    }
    return coordinatorInfo.getHeartbeatAgeMillis() < view.balance().getLostMillis()
        ? DownServerAdvice.START_OR_REPLACE
        : DownServerAdvice.START_OR_JOIN;
  }

  /** Reports under-replicated groups for which servers are available. */
  private void checkReplicaCounts() {
    int replicas = view.balance().getReplicas();
    Map<Integer, List<Integer>> few = new TreeMap<>();
    for (GroupBalance group : view.balance().getGroupsList()) {
      int members = group.getServersCount();
      long others =
          view.servers().stream()
              .filter(server -> server.isResponding() && !server.isLeaving())
              .filter(server -> !group.getServersList().contains(server.id()))
              .count();
      // Two replicas are less available than one, so an odd count needs two more servers.
      if (members < replicas && others >= (members % 2 == 0 ? 1 : 2)) {
        few.computeIfAbsent(members, absent -> new ArrayList<>()).add(group.getGroup());
      }
    }
    few.forEach(
        (members, groups) ->
            problems.add(
                "%s %s %d of %d replicas: %s"
                    .formatted(
                        groups(groups),
                        groups.size() == 1 ? "has" : "have",
                        members,
                        replicas,
                        view.balance().hasPaused()
                            ? "run 'curvefs balance resume' so that the cluster adds the missing ones"
                            : "the cluster adds the missing ones automatically")));
  }

  private void checkLag() {
    List<MetaserverStatus> behind = servers(ServerHealthState.BEHIND);
    if (!behind.isEmpty()) {
      problems.add(
          names(behind, "and")
              + (behind.size() == 1 ? " is" : " are")
              + " catching up: wait before you stop another server");
    }
  }

  private void noteCopies() {
    List<ReplicaMove> copies =
        view.routing().getMovesList().stream().filter(move -> move.getAdd() != 0).toList();
    if (!copies.isEmpty()) {
      Set<Integer> targets = new TreeSet<>(copies.stream().map(ReplicaMove::getAdd).toList());
      notes.add(
          (copies.size() == 1 ? "1 replica is" : copies.size() + " replicas are")
              + " being copied to "
              + list(targets, "and"));
    }
    notes.addAll(new ReplicaCopyReport(view.balance().getCopiesList()).lines());
  }

  private void noteLeaving() {
    for (MetaserverStatus server : view.servers()) {
      if (server.isResponding() && server.isLeaving()) {
        notes.add(
            ("%s is being drained, %d groups remain: 'curvefs cluster remove %d' waits until"
                    + " it is done")
                .formatted(names(List.of(server), ""), server.groups(), server.id()));
      }
    }
  }

  private void notePause(Instant now) {
    if (view.balance().hasPaused()) {
      Duration paused = Duration.between(TimeFormat.instant(view.balance().getPaused()), now);
      notes.add(
          "balancing was paused "
              + DurationFormat.approximate(paused.isNegative() ? Duration.ZERO : paused)
              + " ago: 'curvefs balance resume' restarts it");
    }
  }

  private List<MetaserverStatus> servers(ServerHealthState state) {
    return view.servers().stream()
        .filter(server -> server.stateApartFromDamage() == state)
        .toList();
  }

  private static String names(List<MetaserverStatus> servers, String last) {
    boolean areKnown = servers.stream().allMatch(server -> server.id() != 0);
    return list(
        servers.stream()
            .map(server -> areKnown ? Integer.toString(server.id()) : server.address().toString())
            .toList(),
        last);
  }

  /** Formats server names, for example {@code servers 1, 2 and 3} or {@code server 1, 2 or 3}. */
  static String list(Collection<?> servers, String last) {
    List<String> texts = servers.stream().map(String::valueOf).toList();
    int most = texts.size() - 1;
    return most == 0
        ? "server " + texts.get(0)
        : "%s %s %s %s"
            .formatted(
                last.equals("or") ? "server" : "servers",
                String.join(", ", texts.subList(0, most)),
                last,
                texts.get(most));
  }

  /** Formats group ids, for example {@code groups 1-6, 9}. */
  private static String groups(List<Integer> ids) {
    StringBuilder text = new StringBuilder(ids.size() == 1 ? "group " : "groups ");
    for (int i = 0; i < ids.size(); i++) {
      int first = i;
      while (i + 1 < ids.size() && ids.get(i + 1) == ids.get(i) + 1) {
        i++;
      }
      text.append(first == 0 ? "" : ", ").append(ids.get(first));
      text.append(i == first ? "" : "-" + ids.get(i));
    }
    return text.toString();
  }
}
