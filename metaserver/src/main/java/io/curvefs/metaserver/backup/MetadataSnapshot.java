package io.curvefs.metaserver.backup;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.BackupDone;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BackupResume;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Decision;
import io.curvefs.proto.GetRouting;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ResolveView;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.proto.ViewReply;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.NotLeaderException;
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
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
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

  private static final Duration RPC_TIMEOUT = Duration.ofSeconds(5);

  /** Timeout for one batch of rows from a busy server. */
  private static final Duration READ_TIMEOUT = Duration.ofSeconds(30);

  private static final int READ_ATTEMPTS_MAX = 4;
  private static final int ATTEMPTS_MAX = 5;

  private static final Comparator<ByteString> KEY_ORDER =
      ByteString.unsignedLexicographicalComparator();

  private final Source source;
  private final Scheduler scheduler;
  private final BackupHold hold;
  private final long number;

  /** Groups with rows that have not been read yet. */
  private final Queue<SnapshotReadCursor> cursors = new ArrayDeque<>();

  /** The groups that were snapshotted. */
  private final List<SnapshotReadCursor> frozen = new CopyOnWriteArrayList<>();

  /** Releases a command's snapshot on exit, instead of letting it expire on the servers. */
  private Runnable removeExitHook = () -> {};

  private long estimatedRows;
  private Duration writePause = Duration.ZERO;
  private BackupHeader header = BackupHeader.getDefaultInstance();

  /** The read position in one group's snapshot. */
  private record SnapshotReadCursor(int group, ServerInfo server, ByteString after) {}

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
    if (purpose == BackupHold.Purpose.MANUAL) {
      requireNewServers(source, routing);
    }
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
        if (e.errorCode() != ErrorCode.BAD_REQUEST) { // from an older metaserver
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

  private static void requireNewServers(Source source, Routing routing) throws IOException {
    for (ServerInfo server : routing.getServersList()) {
      HelloReply hello;
      try {
        hello =
            await(
                source.rpc.scheduler(),
                source.rpc.call(
                    LeaderClient.address(server),
                    RpcMethod.HELLO,
                    HelloRequest.getDefaultInstance(),
                    HelloReply.class,
                    RPC_TIMEOUT));
      } catch (ErrorCodeException e) {
        // the other servers can proceed without it, or its groups will report that they have no
        // leader
        continue;
      }
      if (!hello.getSupportsBackup()) {
        throw new IOException(
            ("metaserver %s at %s runs an older version that does not support backup or dump:"
                    + " upgrade all metaservers first")
                .formatted(server.getId(), LeaderClient.address(server)));
      }
    }
  }

  private void freeze() throws IOException {
    long begun = scheduler.nanoTime();
    pauseGroups(List.of(0));
    Routing routing = source.routing.read(RPC_TIMEOUT); // no new group can be created from here on
    CoordinateRequest.Builder list =
        CoordinateRequest.newBuilder().setListFs(ListFsRequest.getDefaultInstance());
    header =
        header.toBuilder()
            .setClusterUuid(routing.getClusterUuid())
            .setTime(scheduler.now())
            .setFormatVersion(routing.getFormatVersion())
            .setImports(
                await(scheduler, source.leaders.coordinate(list, RPC_TIMEOUT))
                    .getFileSystemsList()
                    .stream()
                    .anyMatch(status -> status.getFileSystem().getSourcesCount() > 0))
            .build();
    pauseGroups(routing.getGroupsList().stream().map(GroupInfo::getId).toList());
    List<CompletableFuture<BackupReply>> going = new ArrayList<>();
    for (SnapshotReadCursor part : cursors) {
      going.add(send(part, request(part.group).setResume(BackupResume.getDefaultInstance())));
    }
    for (CompletableFuture<BackupReply> one : going) {
      await(scheduler, one);
    }
    writePause = Duration.ofNanos(scheduler.nanoTime() - begun);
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
        SnapshotReadCursor part =
            new SnapshotReadCursor(group, reply.getServer(), ByteString.EMPTY);
        cursors.add(part);
        frozen.add(part);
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

  private CompletableFuture<BackupReply> send(
      SnapshotReadCursor part, BackupRequest.Builder request) {
    return send(part, request, RPC_TIMEOUT);
  }

  private CompletableFuture<BackupReply> send(
      SnapshotReadCursor part, BackupRequest.Builder request, Duration timeout) {
    return source.rpc.call(
        LeaderClient.address(part.server),
        RpcMethod.BACKUP,
        request.build(),
        BackupReply.class,
        timeout);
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

  /**
   * Delivers all rows, reading the groups round-robin so that no group's snapshot expires on its
   * server.
   */
  public void read(RowConsumer rows) throws IOException {
    read(List.of(ByteString.EMPTY), rows);
  }

  /**
   * Delivers the rows whose keys start with one of the prefixes. They are filtered here too,
   * because older metaservers ignore the prefixes.
   */
  public void read(List<ByteString> prefixes, RowConsumer rows) throws IOException {
    while (!cursors.isEmpty()) {
      SnapshotReadCursor part = cursors.element();
      BackupRead.Builder read =
          BackupRead.newBuilder()
              .setAfter(part.after)
              .addAllPrefixes(prefixes)
              .setKnowsMovedSources(true)
              .setKnowsPending(true);
      BackupReply reply = call(part, request(part.group).setRead(read));
      rows.take(
          part.group,
          reply.getRowsList().stream().filter(row -> isWanted(row.getKey(), prefixes)).toList());
      ByteString after =
          reply.getLast()
              ? null
              : resumeKey(reply.getRows(reply.getRowsCount() - 1).getKey(), prefixes);
      if (after != null) {
        cursors.add(new SnapshotReadCursor(part.group, part.server, after));
      } else if (hold.getPurpose() != BackupHold.Purpose.SNAPSHOT || part.group == 0) {
        scheduler.join(release(part)); // no mount will read it
        frozen.removeIf(other -> other.group == part.group);
      }
      cursors.remove();
    }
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
    for (SnapshotReadCursor part : frozen) {
      BackupReply reply = call(part, request(part.group).setResolve(resolve));
      view.addGroupsBuilder()
          .setGroup(part.group)
          .setServer(part.server)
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

  private BackupReply call(SnapshotReadCursor part, BackupRequest.Builder request)
      throws IOException {
    for (int attempt = 1; ; attempt++) {
      try {
        return await(scheduler, send(part, request, READ_TIMEOUT));
      } catch (ErrorCodeException e) {
        if (!RpcErrors.isTransient(e) || attempt == READ_ATTEMPTS_MAX) {
          throw new IOException(
              "reading group " + part.group + " failed; run the command again: " + e.getMessage(),
              e);
        }
        backOff(source.rpc.scheduler(), attempt);
      }
    }
  }

  private static void backOff(Scheduler scheduler, int attempt) throws ErrorCodeException {
    scheduler.pause(Duration.ofSeconds(attempt));
    if (Thread.currentThread().isInterrupted()) {
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  @CanIgnoreReturnValue
  private static <T> T await(Scheduler scheduler, CompletableFuture<T> reply)
      throws ErrorCodeException {
    try {
      return scheduler.await(reply);
    } catch (ExecutionException e) {
      Throwable cause = RpcErrors.unwrap(e);
      if (cause instanceof ErrorCodeException rejected) {
        throw rejected;
      }
      if (cause instanceof NotLeaderException) {
        throw new ErrorCodeException(ErrorCode.WRONG_STATE, "a leader has changed: try again");
      }
      throw new IllegalStateException(cause);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new ErrorCodeException(ErrorCode.EINTR);
    }
  }

  /** Best effort; the server expires the snapshot if the request is lost. */
  private CompletableFuture<?> release(SnapshotReadCursor part) {
    return send(part, request(part.group).setDone(BackupDone.getDefaultInstance()))
        .exceptionally(failure -> BackupReply.getDefaultInstance());
  }

  /** Releases all groups without blocking. Thread-safe. */
  public CompletableFuture<?> release() {
    return CompletableFuture.allOf(
        frozen.stream().map(this::release).toArray(CompletableFuture<?>[]::new));
  }

  @Override
  public void close() {
    scheduler.join(release());
    cursors.clear();
    removeExitHook.run();
  }
}
