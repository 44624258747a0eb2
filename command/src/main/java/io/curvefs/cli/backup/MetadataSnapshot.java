package io.curvefs.cli.backup;

import com.google.protobuf.ByteString;
import io.curvefs.cli.support.AdminClient;
import io.curvefs.cli.support.InterruptibleRunner;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.BackupDone;
import io.curvefs.proto.BackupGoOn;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.GroupInfo;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/**
 * A consistent point-in-time snapshot of the rows of all Raft groups. The metaservers retain it
 * until it has been read or closed. Not thread-safe.
 */
public final class MetadataSnapshot implements AutoCloseable {
  /**
   * Maximum total write pause for all groups; the metaservers resume automatically shortly
   * afterwards.
   */
  private static final Duration PAUSE_TIMEOUT = Duration.ofSeconds(8);

  private static final Duration RPC_TIMEOUT = Duration.ofSeconds(5);

  /** Timeout for one batch of rows from a busy server. */
  private static final Duration READ_TIMEOUT = Duration.ofSeconds(30);

  private static final int READ_ATTEMPTS_MAX = 4;
  private static final int ATTEMPTS_MAX = 3;
  private static final SecureRandom RANDOM = new SecureRandom();

  private static final Comparator<ByteString> KEY_ORDER =
      ByteString.unsignedLexicographicalComparator();

  private final AdminClient client;
  private final long number = RANDOM.nextLong();

  /** Groups with rows that have not been read yet. */
  private final Queue<SnapshotReadCursor> cursors = new ArrayDeque<>();

  /** The groups that were snapshotted, for the shutdown hook. */
  private final List<SnapshotReadCursor> frozen = new CopyOnWriteArrayList<>();

  /**
   * Releases the snapshot on exit; otherwise the next one would be rejected until this one expires
   * on the servers.
   */
  private final Thread atExit = new Thread(() -> frozen.forEach(this::release), "end-cut");

  private long estimatedRows;
  private Duration writePause = Duration.ZERO;
  private BackupHeader header = BackupHeader.getDefaultInstance();

  /** The read position in one group's snapshot. */
  private record SnapshotReadCursor(int group, HostPort server, ByteString after) {}

  @FunctionalInterface
  public interface RowConsumer {
    void take(int group, List<BackupRow> rows) throws IOException;
  }

  private MetadataSnapshot(AdminClient client) {
    this.client = client;
  }

  /**
   * Briefly pauses all writes in the cluster and snapshots the rows.
   *
   * @throws IOException with a one-line message that names the problem and the fix
   */
  public static MetadataSnapshot take(AdminClient client) throws IOException {
    Routing routing = client.route("", RPC_TIMEOUT);
    requireNewServers(client, routing);
    for (int attempt = 1; ; attempt++) {
      MetadataSnapshot cut = new MetadataSnapshot(client);

      try {
        Runtime.getRuntime().addShutdownHook(cut.atExit);
        cut.freeze();

        return cut;
      } catch (IOException | RuntimeException | Error e) {
        cut.close();
        // WRONG_STATE: a group's leader has changed
        boolean retryable =
            e instanceof ErrorCodeException no && no.errorCode() == ErrorCode.WRONG_STATE;
        if (!retryable || attempt == ATTEMPTS_MAX) {
          throw e;
        }
      }
    }
  }

  private static void requireNewServers(AdminClient client, Routing routing) throws IOException {
    for (ServerInfo server : routing.getServersList()) {
      HelloReply hello;
      try {
        hello = AdminClient.await(client.hello(LeaderClient.address(server), RPC_TIMEOUT));
      } catch (ErrorCodeException e) {
        // the other servers can proceed without it, or its groups will report that they have no
        // leader
        continue;
      }
      if (!hello.getBacksUp()) {
        throw new IOException(
            ("metaserver %s at %s runs an older version that does not support backup or dump:"
                    + " upgrade all metaservers first")
                .formatted(server.getId(), LeaderClient.address(server)));
      }
    }
  }

  private void freeze() throws IOException {
    long begun = System.nanoTime();
    // Pause the coordinator first, so that the second of two concurrent backups fails before
    // pausing other groups.
    pauseGroups(List.of(0));
    Routing routing = client.route("", RPC_TIMEOUT); // no new group can be created from here on
    header =
        header.toBuilder()
            .setClusterUuid(routing.getClusterUuid())
            .setTime(WallClock.SYSTEM.now())
            .setFormatVersion(routing.getFormatVersion())
            .setImports(
                client.fileSystems("", RPC_TIMEOUT).stream()
                    .anyMatch(status -> status.getFileSystem().getSourcesCount() > 0))
            .build();
    pauseGroups(routing.getGroupsList().stream().map(GroupInfo::getId).toList());
    List<CompletableFuture<BackupReply>> going = new ArrayList<>();
    for (SnapshotReadCursor part : cursors) {
      going.add(send(part, request(part.group).setGoOn(BackupGoOn.getDefaultInstance())));
    }
    for (CompletableFuture<BackupReply> one : going) {
      AdminClient.await(one);
    }
    writePause = Duration.ofNanos(System.nanoTime() - begun);
  }

  private void pauseGroups(List<Integer> groups) throws IOException {
    List<CompletableFuture<BackupReply>> asked = new ArrayList<>();
    for (int group : groups) {
      asked.add(
          client.backup(
              new RaftGroupId(group),
              request(group).setHold(BackupHold.getDefaultInstance()).build(),
              PAUSE_TIMEOUT.dividedBy(2)));
    }
    BackupHeader.Builder more = header.toBuilder();
    IOException failure = null;
    for (int i = 0; i < asked.size(); i++) { // await all, to record every group that was paused
      try {
        BackupReply reply = AdminClient.await(asked.get(i));
        int group = groups.get(i);
        SnapshotReadCursor part =
            new SnapshotReadCursor(
                group, LeaderClient.address(reply.getServer()), ByteString.EMPTY);
        cursors.add(part);
        frozen.add(part);
        estimatedRows += reply.getRowsAbout();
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
    return client.backup(part.server, request.build(), RPC_TIMEOUT);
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
  void read(RowConsumer rows) throws IOException {
    read(List.of(ByteString.EMPTY), rows);
  }

  /**
   * Delivers the rows whose keys start with one of the prefixes; most other rows are not even
   * fetched.
   */
  public void read(List<ByteString> prefixes, RowConsumer rows) throws IOException {
    while (!cursors.isEmpty()) {
      SnapshotReadCursor part = cursors.element();
      BackupReply reply = read(part);
      rows.take(
          part.group,
          reply.getRowsList().stream().filter(row -> isWanted(row.getKey(), prefixes)).toList());
      ByteString after =
          reply.getLast()
              ? null
              : resumeKey(reply.getRows(reply.getRowsCount() - 1).getKey(), prefixes);
      if (after == null) {
        release(part);
      } else {
        cursors.add(new SnapshotReadCursor(part.group, part.server, after));
      }
      cursors.remove();
    }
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

  private BackupReply read(SnapshotReadCursor part) throws IOException {
    BackupRequest request =
        request(part.group).setRead(BackupRead.newBuilder().setAfter(part.after)).build();
    for (int attempt = 1; ; attempt++) {
      try {
        return AdminClient.await(client.backup(part.server, request, READ_TIMEOUT));
      } catch (ErrorCodeException e) {
        boolean retryable =
            switch (e.errorCode()) {
              case BUSY, TIMED_OUT, UNREACHABLE -> true;
              default -> false;
            };
        if (!retryable || attempt == READ_ATTEMPTS_MAX) {
          throw new IOException(
              "reading group " + part.group + " failed; run the command again: " + e.getMessage(),
              e);
        }
        InterruptibleRunner.sleepUntil(System.nanoTime() + Duration.ofSeconds(attempt).toNanos());
      }
    }
  }

  /** Releases a group's snapshot, best effort; the server expires it if the request is lost. */
  private void release(SnapshotReadCursor part) {
    try {
      AdminClient.await(send(part, request(part.group).setDone(BackupDone.getDefaultInstance())));
    } catch (IOException e) {
      return;
    }
  }

  @Override
  public void close() {
    cursors.forEach(this::release);
    cursors.clear();
    try {
      Runtime.getRuntime().removeShutdownHook(atExit);
    } catch (IllegalStateException e) {
      // the JVM is already shutting down
    }
  }
}
