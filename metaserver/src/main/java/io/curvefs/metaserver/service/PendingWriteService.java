package io.curvefs.metaserver.service;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.UploadRequests;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.PendingWriteRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.AwaitUploads;
import io.curvefs.proto.Inode;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.ListPending;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.slice.PendingWrites;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/**
 * Serves the requests that wait for pending marks or list them, tells writers which marks are
 * awaited, and keeps marked files from mounts that do not know marks. A waiting request occupies no
 * thread. Thread-safe.
 *
 * <p>A mark is reported as lost only if it existed both before and after a moment at which no
 * session held its journal. A mount stops reporting a journal's writer after its last commit.
 *
 * @param readers the executor for large reads
 * @param timer runs short tasks only
 */
public record PendingWriteService(SessionLivenessQuery sessions, Executor readers, Executor timer) {
  private static final int FILES_MAX = 1024;
  private static final int SMALL_READ_FILES_MAX = 8;

  /** Below the timeout of a request's attempt. */
  private static final Duration WAIT_MAX = Duration.ofSeconds(2);

  CompletableFuture<ReadReply> handle(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request) {
    Query query = new Query(group, leadership, request.getTarget().getFileSystem());
    if (request.hasListPending()) {
      return group
          .barrier(leadership)
          .thenComposeAsync(passed -> list(query, request.getListPending()), readers);
    }
    if (request.hasAwaitUploadRequests()) {
      return awaitRequests(query, request.getAwaitUploadRequests().getWritersList());
    }
    AwaitUploads await = request.getAwaitUploads();
    Map<Long, AwaitUploads.File> files = new LinkedHashMap<>();
    await.getFilesList().forEach(file -> files.put(file.getInode(), file));
    if (files.size() > FILES_MAX
        || files.keySet().stream().anyMatch(id -> id <= 0)
        || files.values().stream().anyMatch(file -> file.getMarksCount() > PendingWrites.MAX)) {
      return RpcErrors.failedWith(
          ErrorCode.BAD_REQUEST, "expected at most " + FILES_MAX + " files with their marks");
    }
    long millis = Math.min(Integer.toUnsignedLong(await.getWaitMillis()), WAIT_MAX.toMillis());
    return group
        .barrier(leadership)
        .thenComposeAsync(
            passed -> await(query, files, Duration.ofMillis(millis)), executorFor(files.size()));
  }

  /** Needs no barrier, because the reply is only a hint. */
  private static CompletableFuture<ReadReply> awaitRequests(Query query, List<Long> writers) {
    if (writers.size() > PendingWrites.MAX) {
      return RpcErrors.failedWith(
          ErrorCode.BAD_REQUEST, "expected at most " + PendingWrites.MAX + " writers");
    }
    UploadRequests requests = query.leadership.uploadRequests();
    CompletableFuture<Boolean> poll = requests.await(query.fileSystem, writers);
    return query
        .group
        .scheduler()
        .completeOnTimeout(poll, false, WAIT_MAX)
        .thenApply(
            ended ->
                ReadReply.newBuilder()
                    .addAllUploadRequests(requests.take(query.fileSystem, writers, poll))
                    .build());
  }

  private record Query(MetadataRaftGroup group, LeaderState leadership, int fileSystem) {
    List<Inode> inodes(Collection<Long> ids) {
      NamespaceRows namespace = new NamespaceRows(group.rows(), fileSystem);
      return ids.stream()
          .map(id -> namespace.inode(new InodeId(id)))
          .filter(Objects::nonNull)
          .toList();
    }
  }

  private Executor executorFor(int files) {
    return files > SMALL_READ_FILES_MAX ? readers : timer;
  }

  private CompletableFuture<ReadReply> list(Query query, ListPending list) {
    List<Row> page =
        new PendingWriteRows(query.group.rows(), query.fileSystem)
            .scan(list.getAfter().isEmpty() ? null : list.getAfter().toByteArray(), FILES_MAX);
    ByteString after =
        page.size() < FILES_MAX
            ? ByteString.EMPTY
            : ByteString.copyFrom(page.get(page.size() - 1).key());
    return status(query, page.stream().map(row -> RowKeys.inodeOfPendingWrite(row.key())).toList())
        .thenApply(
            status ->
                status.toBuilder()
                    .clearInodes()
                    .addAllInodes(
                        status.getInodesList().stream()
                            .filter(inode -> inode.getPendingCount() > 0)
                            .filter(inode -> !PendingWrites.isDiscarded(inode))
                            .toList())
                    .setScanAfter(after)
                    .build());
  }

  /** Returns the files that exist, and which of their marks are lost. */
  private CompletableFuture<ReadReply> status(Query query, Collection<Long> ids) {
    List<Inode> before = query.inodes(ids);
    List<PendingWrite> marks =
        before.stream().flatMap(inode -> inode.getPendingList().stream()).toList();
    return sessions
        .lostWriters(query.fileSystem, marks)
        .thenCompose(
            lost ->
                lost.isEmpty()
                    ? CompletableFuture.completedFuture(reply(before, lost))
                    : query
                        .group
                        .barrier(query.leadership)
                        .thenApplyAsync(
                            passed -> reply(query.inodes(ids), lost), executorFor(ids.size())));
  }

  private static ReadReply reply(List<Inode> inodes, Set<Long> lost) {
    return ReadReply.newBuilder()
        .addAllInodes(inodes)
        .addAllLostWriters(
            inodes.stream()
                .flatMap(inode -> inode.getPendingList().stream())
                .map(PendingWrite::getWriter)
                .filter(lost::contains)
                .distinct()
                .toList())
        .build();
  }

  private CompletableFuture<ReadReply> await(
      Query query, Map<Long, AwaitUploads.File> files, Duration wait) {
    return status(query, files.keySet())
        .thenCompose(
            status -> {
              List<PendingWrite> left = outstanding(status, files);
              if (wait.isZero() || left.isEmpty() || isAnyLost(status, left)) {
                return CompletableFuture.completedFuture(status);
              }
              Set<Long> lost = Set.copyOf(status.getLostWritersList());
              return settled(query, files, wait)
                  .thenApplyAsync(
                      ended -> reply(query.inodes(files.keySet()), lost),
                      executorFor(files.size()));
            });
  }

  private static List<PendingWrite> outstanding(
      ReadReply status, Map<Long, AwaitUploads.File> files) {
    return status.getInodesList().stream()
        .flatMap(
            inode ->
                PendingWrites.outstanding(
                    inode, Objects.requireNonNull(files.get(inode.getId())).getMarksList())
                    .stream())
        .toList();
  }

  private static boolean isAnyLost(ReadReply status, List<PendingWrite> marks) {
    return marks.stream().anyMatch(mark -> status.getLostWritersList().contains(mark.getWriter()));
  }

  private static void notifyWriters(Query query, AwaitUploads.File file) {
    for (JournalMark mark : file.getMarksList()) {
      query
          .leadership
          .uploadRequests()
          .add(query.fileSystem, file.toBuilder().clearMarks().addMarks(mark).build());
    }
  }

  /** Completes when the marks are settled, or after the wait. */
  private static CompletableFuture<?> settled(
      Query query, Map<Long, AwaitUploads.File> files, Duration wait) {
    NamespaceRows namespace = new NamespaceRows(query.group.rows(), query.fileSystem);
    List<CompletableFuture<Boolean>> waiters = new ArrayList<>();
    files.forEach(
        (id, awaited) -> {
          List<JournalMark> marks = awaited.getMarksList();
          FileKey file = new FileKey(query.fileSystem, new InodeId(id));
          CompletableFuture<Boolean> waiter = query.leadership.uploadWaiters().add(file, marks);
          waiters.add(waiter);
          Inode now = namespace.inode(file.inode()); // after adding, so that no commit is missed
          if (now == null || PendingWrites.outstanding(now, marks).isEmpty()) {
            waiter.complete(true);
          } else {
            notifyWriters(query, awaited);
          }
        });
    CompletableFuture<Boolean> all =
        CompletableFuture.allOf(waiters.toArray(CompletableFuture<?>[]::new))
            .thenApply(done -> true);
    return query
        .group
        .scheduler()
        .completeOnTimeout(all, false, wait)
        .thenRun(() -> waiters.forEach(waiter -> waiter.complete(false)));
  }
}
