package io.curvefs.metaserver.backup;

import static io.curvefs.metaserver.backup.FrozenGroup.RPC_TIMEOUT;
import static io.curvefs.metaserver.backup.FrozenGroup.await;
import static io.curvefs.metaserver.backup.FrozenGroup.backOff;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Decision;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.ResolveView;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.ViewReply;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A consistent point-in-time snapshot of the rows of all Raft groups. The metaservers retain it
 * until it has been read or closed. Not thread-safe.
 */
public final class MetadataSnapshot implements AutoCloseable {
  /** A group resumes by itself after this time, which fails the attempt. */
  private static final int SHORT_PAUSE_MILLIS = 800;

  /** Backups then allow {@link BackupService#HELD_MAX}, so that a slow cluster still gets one. */
  private static final int SHORT_ATTEMPTS = 3;

  private static final Duration ELECTION_TIMEOUT = Duration.ofSeconds(15);

  /** The longest time that an unresponsive follower adds to the pause. */
  private static final Duration STANDBY_TIMEOUT = Duration.ofMillis(100);

  private static final Duration RENEWAL_INTERVAL = Duration.ofSeconds(20);

  /** A parsed page takes up to a tenth of this, and a server runs up to four backups. */
  private static final long HEAP_BYTES_PER_PAGE = 48 << 20;

  private static final int PAGES_IN_FLIGHT_MAX = 16;
  private static final int ATTEMPTS_MAX = 5;

  private static final Comparator<ByteString> KEY_ORDER =
      ByteString.unsignedLexicographicalComparator();

  private final Source source;
  private final Scheduler scheduler;
  private final BackupHold hold;
  private final long number;

  /** The groups that were frozen and have not been released. */
  private final List<FrozenGroup> frozen = new CopyOnWriteArrayList<>();

  /** The releases of the groups that have been read. */
  private final List<CompletableFuture<?>> releases = new CopyOnWriteArrayList<>();

  /** Releases a command's snapshot on exit, instead of letting it expire on the servers. */
  private Runnable removeExitHook = () -> {};

  private long estimatedRows;
  private Duration writePause = Duration.ZERO;
  private BackupHeader header = BackupHeader.getDefaultInstance();

  /** The read position in one group's snapshot. */
  private record Cursor(FrozenGroup group, ByteString after) {}

  private record PageInFlight(FrozenGroup group, FrozenGroup.Call call) {}

  @FunctionalInterface
  public interface RowConsumer {
    void take(int group, List<BackupRow> rows) throws IOException;
  }

  /** Fetches the current routing from the coordinator. */
  @FunctionalInterface
  public interface RoutingReader {
    Routing read(Duration timeout) throws IOException;
  }

  /** Runs tasks when the process is terminated. */
  @FunctionalInterface
  public interface ExitHooks {
    /** For a process whose snapshots may simply expire. */
    ExitHooks NONE = task -> () -> {};

    /** Returns the action that removes the task again. */
    Runnable add(Runnable task);
  }

  /**
   * A connection to a cluster, with admin rights. Thread-safe.
   *
   * @param pauseTurn admits one pause at a time, because overlapping ones add up to a long one
   */
  public record Source(
      RpcTransport rpc,
      LeaderClient leaders,
      RoutingReader routing,
      ExitHooks exitHooks,
      Semaphore pauseTurn) {
    public Source(
        RpcTransport rpc, LeaderClient leaders, RoutingReader routing, ExitHooks exitHooks) {
      this(rpc, leaders, routing, exitHooks, rpc.scheduler().newSemaphore(1, false));
    }

    /** For a client that learns the members of the groups by itself. */
    public Source(RpcTransport rpc, LeaderClient leaders) {
      this(
          rpc,
          leaders,
          timeout ->
              await(
                      rpc.scheduler(),
                      leaders.coordinate(
                          CoordinateRequest.newBuilder()
                              .setGetRouting(GetRouting.getDefaultInstance()),
                          timeout))
                  .getRouting(),
          ExitHooks.NONE);
    }
  }

  private MetadataSnapshot(Source source, BackupHold hold) {
    this.source = source;
    this.scheduler = source.rpc.scheduler();
    this.number = scheduler.random().nextLong();
    this.hold = hold;
  }

  /**
   * Briefly pauses all writes in the cluster and snapshots the rows.
   *
   * @throws IOException with a one-line message that names the problem and the fix
   */
  public static MetadataSnapshot take(Source source, BackupHold.Purpose purpose)
      throws IOException {
    Routing routing = source.routing.read(RPC_TIMEOUT);
    for (int attempt = 1; ; attempt++) {
      awaitLeaders(source, routing);
      BackupHold.Builder hold = BackupHold.newBuilder().setPurpose(purpose);
      if (attempt <= SHORT_ATTEMPTS || purpose == BackupHold.Purpose.SNAPSHOT) {
        hold.setPauseMillisMax(SHORT_PAUSE_MILLIS);
      }
      MetadataSnapshot snapshot = new MetadataSnapshot(source, hold.build());
      try {
        snapshot.removeExitHook =
            source.exitHooks.add(() -> snapshot.scheduler.join(snapshot.release()));
        source.pauseTurn.acquireUninterruptibly();
        try {
          snapshot.freeze();
        } finally {
          source.pauseTurn.release();
        }
        return snapshot;
      } catch (IOException | RuntimeException | Error e) {
        snapshot.close();
        // WRONG_STATE: a leader has changed, or the pause has reached its limit
        if (attempt == ATTEMPTS_MAX
            || !(RpcErrors.isTransient(e) || RpcErrors.hasCode(e, ErrorCode.WRONG_STATE))) {
          throw e;
        }
      }
      backOff(source.rpc.scheduler(), attempt);
    }
  }

  /** Waits for elections and opens the connections while no group is paused. */
  private static void awaitLeaders(Source source, Routing routing) throws IOException {
    List<CompletableFuture<BackupReply>> probes = new ArrayList<>();
    for (GroupInfo group : routing.getGroupsList()) {
      probes.add(
          callLeader(
              source,
              BackupRequest.newBuilder().setGroup(group.getId()).setProbe(true),
              ELECTION_TIMEOUT));
    }
    for (CompletableFuture<BackupReply> probe : probes) {
      try {
        await(source.rpc.scheduler(), probe);
      } catch (ErrorCodeException e) {
        // After a split, the pause reads the routing again.
        if (e.errorCode() != ErrorCode.WRONG_GROUP) {
          throw e;
        }
      }
    }
  }

  private static CompletableFuture<BackupReply> callLeader(
      Source source, BackupRequest.Builder request, Duration timeout) {
    return source.leaders.call(
        new RaftGroupId(request.getGroup()),
        RpcMethod.BACKUP,
        request.build(),
        BackupReply.class,
        Deadline.in(source.rpc.scheduler(), timeout));
  }

  private void freeze() throws IOException {
    long begun = scheduler.nanoTime();
    pauseGroups(List.of(0));
    Routing routing = source.routing.read(RPC_TIMEOUT); // no new group can be created from here on
    header =
        header.toBuilder()
            .setClusterUuid(routing.getClusterUuid())
            .setTime(scheduler.now())
            .setFormatVersion(routing.getFormatVersion())
            .build();
    pauseGroups(routing.getGroupsList().stream().map(GroupInfo::getId).toList());
    if (hold.getPurpose() != BackupHold.Purpose.SNAPSHOT) { // mounts read only from the leaders
      addStandbys(routing);
    }
    List<CompletableFuture<BackupReply>> going = frozen.stream().map(FrozenGroup::resume).toList();
    for (CompletableFuture<BackupReply> one : going) {
      await(scheduler, one);
    }
    writePause = Duration.ofNanos(scheduler.nanoTime() - begun);
  }

  /** Runs during the pause, so that no follower is past its leader's index yet. */
  private void addStandbys(Routing routing) throws IOException {
    List<CompletableFuture<?>> asked = new ArrayList<>();
    for (FrozenGroup group : frozen) {
      for (ServerInfo server : routing.getServersList()) {
        if (mayBeMember(routing, group.id, server.getId())) {
          asked.add(group.addStandby(server, hold.getPurpose()));
        }
      }
    }
    CompletableFuture<Boolean> answered =
        CompletableFuture.allOf(asked.toArray(CompletableFuture<?>[]::new)).thenApply(all -> true);
    await(scheduler, scheduler.completeOnTimeout(answered, false, STANDBY_TIMEOUT));
  }

  private static boolean mayBeMember(Routing routing, int group, int server) {
    if (group == 0) {
      return routing.getCoordinatorsCount() == 0 || routing.getCoordinatorsList().contains(server);
    }
    return routing.getGroupsList().stream()
        .anyMatch(info -> info.getId() == group && info.getServersList().contains(server));
  }

  private void pauseGroups(List<Integer> groups) throws IOException {
    List<CompletableFuture<BackupReply>> asked = new ArrayList<>();
    for (int group : groups) {
      asked.add(callLeader(source, request(group).setHold(hold), RPC_TIMEOUT));
    }
    BackupHeader.Builder more = header.toBuilder();
    IOException failure = null;
    for (int i = 0; i < asked.size(); i++) { // await all, to record every group that was paused
      try {
        BackupReply reply = await(scheduler, asked.get(i));
        int group = groups.get(i);
        frozen.add(new FrozenGroup(source.rpc, number, group, reply));
        estimatedRows += reply.getEstimatedRows();
        more.addGroups(group).setTerm(Math.max(more.getTerm(), reply.getTerm()));
      } catch (IOException e) {
        failure = e;
      }
    }
    if (failure != null) {
      throw failure;
    }
    header = more.build();
  }

  private BackupRequest.Builder request(int group) {
    return BackupRequest.newBuilder().setGroup(group).setNumber(number);
  }

  public BackupHeader header() {
    return header;
  }

  public long estimatedRows() {
    return estimatedRows;
  }

  /** Returns how long writes were paused. */
  public Duration writePause() {
    return writePause;
  }

  /** Delivers all rows, like {@link #read(List, RowConsumer)}. */
  public void read(RowConsumer rows) throws IOException {
    read(List.of(ByteString.EMPTY), rows);
  }

  /**
   * Delivers the rows whose keys start with one of the prefixes. Call it once. Several groups are
   * read at a time, but the consumer runs on the calling thread, and gets each group's rows once
   * and in key order.
   */
  public void read(List<ByteString> prefixes, RowConsumer rows) throws IOException {
    Queue<Cursor> waiting = new ArrayDeque<>();
    frozen.forEach(group -> waiting.add(new Cursor(group, ByteString.EMPTY)));
    Queue<PageInFlight> inFlight = new ArrayDeque<>();
    requestPages(waiting, inFlight, prefixes);
    long renewedAt = scheduler.nanoTime();
    while (!inFlight.isEmpty()) {
      PageInFlight page = inFlight.remove();
      BackupReply reply = page.group.finish(page.call);
      ByteString after =
          reply.getLast()
              ? null
              : resumeKey(reply.getRows(reply.getRowsCount() - 1).getKey(), prefixes);
      if (after != null) {
        waiting.add(new Cursor(page.group, after));
      } else if (hold.getPurpose() != BackupHold.Purpose.SNAPSHOT || page.group.id == 0) {
        releases.add(page.group.release()); // no mount will read it
        frozen.remove(page.group);
      }
      requestPages(waiting, inFlight, prefixes);
      if (scheduler.nanoTime() - renewedAt >= RENEWAL_INTERVAL.toNanos()) {
        renewedAt = scheduler.nanoTime();
        frozen.forEach(FrozenGroup::renew);
      }
      rows.take(
          page.group.id,
          reply.getRowsList().stream().filter(row -> isWanted(row.getKey(), prefixes)).toList());
    }
  }

  private void requestPages(
      Queue<Cursor> waiting, Queue<PageInFlight> inFlight, List<ByteString> prefixes) {
    int pagesMax = pagesInFlightMax(scheduler.cores(), Runtime.getRuntime().maxMemory());
    while (inFlight.size() < pagesMax && !waiting.isEmpty()) {
      Cursor next = waiting.remove();
      BackupRead.Builder read =
          BackupRead.newBuilder()
              .setAfter(next.after)
              .addAllPrefixes(prefixes)
              .setKnowsMovedSources(true)
              .setKnowsPending(true);
      inFlight.add(
          new PageInFlight(
              next.group, next.group.start(next.group.request().setRead(read).build())));
    }
  }

  /** Returns the number of groups that are read at a time. */
  static int pagesInFlightMax(int cores, long heapBytes) {
    long affordable = Math.min(cores, heapBytes / HEAP_BYTES_PER_PAGE);
    return (int) Math.max(2, Math.min(affordable, PAGES_IN_FLIGHT_MAX));
  }

  /**
   * Makes the data groups readable by a file system's mounts, which then renew and release them. A
   * prepared transaction takes effect if its home group has its decision in this snapshot.
   */
  public ViewReply.Builder openToMounts(int fileSystem) throws IOException {
    ByteString decisions = ByteString.copyFrom(RowKeys.decisions());
    ResolveView.Builder resolve = ResolveView.newBuilder().setFileSystem(fileSystem);
    read(
        List.of(decisions),
        (group, rows) -> {
          for (BackupRow row : rows) {
            resolve.addCommitted(Decision.parseFrom(row.getValue()).getId());
          }
        });
    ViewReply.Builder view =
        ViewReply.newBuilder()
            .setId(number)
            .setTime(header.getTime())
            .setPauseNanos(writePause.toNanos());
    for (FrozenGroup group : frozen) {
      BackupReply reply = group.finish(group.start(group.request().setResolve(resolve).build()));
      view.addGroupsBuilder()
          .setGroup(group.id)
          .setServer(group.leader)
          .setInlineBlocks(reply.getInlineBlocks());
    }
    return view;
  }

  private static boolean isWanted(ByteString key, List<ByteString> prefixes) {
    for (ByteString prefix : prefixes) {
      if (key.startsWith(prefix)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Returns the key to resume after: at or past {@code last}, skipping only unwanted rows. Null if
   * no wanted row can follow.
   */
  public static @Nullable ByteString resumeKey(ByteString last, List<ByteString> prefixes) {
    if (isWanted(last, prefixes)) {
      return last;
    }
    return prefixes.stream()
        .filter(prefix -> KEY_ORDER.compare(prefix, last) > 0)
        .min(KEY_ORDER)
        .map(next -> Collections.max(List.of(last, keyJustBefore(next)), KEY_ORDER))
        .orElse(null);
  }

  /** Returns a key just below the prefix, because the prefix itself may be a row's full key. */
  private static ByteString keyJustBefore(ByteString prefix) {
    int end = prefix.size() - 1;
    if (prefix.byteAt(end) == 0) {
      return prefix.substring(0, end);
    }
    byte[] lower = {(byte) (prefix.byteAt(end) - 1), (byte) 0xff};
    return prefix.substring(0, end).concat(ByteString.copyFrom(lower));
  }

  /** Releases all groups without blocking. Thread-safe. */
  public CompletableFuture<?> release() {
    return CompletableFuture.allOf(
        Stream.concat(frozen.stream().map(FrozenGroup::release), releases.stream())
            .toArray(CompletableFuture<?>[]::new));
  }

  @Override
  public void close() {
    scheduler.join(release());
    removeExitHook.run();
  }
}
