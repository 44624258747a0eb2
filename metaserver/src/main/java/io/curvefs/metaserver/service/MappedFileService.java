package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.session.InodeChange;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Serves the requests of mounts that write to files through mappings. Thread-safe. */
record MappedFileService(MutationService mutations, SessionAdmission admission) {
  /** Adds or removes a mapped writer. The file's leases are recalled, as for a change. */
  CompletableFuture<MutateReply> set(
      MetadataRaftGroup group, MutateRequest request, Deadline deadline) {
    LeaderState leadership = group.leadership();
    long inode = request.getSetMapped().getInode();
    if (leadership == null || inode <= 0) {
      return mutations.handle(group, request, deadline); // reports the error
    }
    FileKey file = new FileKey(request.getTarget().getFileSystem(), new InodeId(inode));
    SessionId session = new SessionId(request.getTarget().getSession());
    InodeChange change = leadership.leases().begin(file.fileSystem(), List.of(file.inode()));
    change.scheduleExpiry(
        (nanos, task) -> group.scheduler().after(Duration.ofNanos(nanos)).execute(task));
    return change
        .recalled()
        .thenCompose(recalled -> mutations.handle(group, request, deadline))
        .whenComplete(
            (reply, failure) -> {
              leadership.mappedFiles().onChanged(file, session);
              change.end();
            })
        .thenCompose(reply -> inTerm(group, leadership, reply));
  }

  /** Needs no read barrier: a former leader ends no open, because that needs one. */
  CompletableFuture<ReadReply> poll(MetadataRaftGroup group, ReadRequest request) {
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    SessionId session = new SessionId(request.getTarget().getSession());
    long acknowledged = request.getAwaitMappedRecall().getAcknowledged();
    return admission
        .admit(group, leadership, session)
        .thenCompose(admitted -> leadership.mappedFiles().poll(session, acknowledged))
        .thenApply(recall -> ReadReply.newBuilder().setMappedRecall(recall).build());
  }

  /** Completes when the mapped writers have flushed a file. Fails with BUSY, which mounts retry. */
  static CompletableFuture<?> beforeOpen(LeaderState leadership, ReadRequest request) {
    InodeId inode = new InodeId(request.getOpen().getInode());
    FileKey file = new FileKey(request.getTarget().getFileSystem(), inode);
    if (!leadership.mappedFiles().isMapped(file)) {
      return CompletableFuture.completedFuture(true);
    }
    SessionId session = new SessionId(request.getTarget().getSession());
    return awaitFlush(leadership, List.of(file), session, request.getOpen().getNumber());
  }

  /** As {@link #beforeOpen}, for a read with a {@code flush_number}. */
  static CompletableFuture<?> beforeCopy(LeaderState leadership, ReadRequest request) {
    int fileSystem = request.getTarget().getFileSystem();
    List<FileKey> files =
        request.hasGetContents()
            ? request.getGetContents().getIdsList().stream()
                .map(id -> new FileKey(fileSystem, new InodeId(id)))
                .filter(leadership.mappedFiles()::isMapped)
                .toList()
            : leadership.mappedFiles().mappedFiles(fileSystem);
    return files.isEmpty()
        ? CompletableFuture.completedFuture(true)
        : awaitFlush(leadership, files, null, request.getFlushNumber());
  }

  private static CompletableFuture<?> awaitFlush(
      LeaderState leadership, List<FileKey> files, @Nullable SessionId opener, long number) {
    return leadership
        .mappedFiles()
        .awaitFlush(files, opener, number)
        .thenCompose(
            isFlushed ->
                isFlushed
                    ? CompletableFuture.completedFuture(true)
                    : RpcErrors.failedWith(
                        ErrorCode.BUSY,
                        "another mount is still flushing its mapping of inode "
                            + files.get(0).inode()
                            + (files.size() > 1 ? " or of another file" : "")));
  }

  /** A later term of this server may have applied the entry, without recalling its own leases. */
  private static CompletableFuture<MutateReply> inTerm(
      MetadataRaftGroup group, LeaderState leadership, MutateReply reply) {
    return group.leadership() == leadership
        ? CompletableFuture.completedFuture(reply)
        : CompletableFuture.failedFuture(new NotLeaderException(null));
  }
}
