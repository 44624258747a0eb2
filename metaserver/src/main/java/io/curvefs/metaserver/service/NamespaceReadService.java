package io.curvefs.metaserver.service;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.state.FileLockRows;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.state.InodeContentsReader;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.PagedRowScanner;
import io.curvefs.metaserver.state.PendingWriteRows;
import io.curvefs.metaserver.state.QuotaRows;
import io.curvefs.metaserver.state.RetainedObjects;
import io.curvefs.metaserver.state.TransactionLocks;
import io.curvefs.metaserver.state.TrashRowReader;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import io.curvefs.proto.GetChunks;
import io.curvefs.proto.GetFiles;
import io.curvefs.proto.GetInlineBlock;
import io.curvefs.proto.GetUsage;
import io.curvefs.proto.GetXattr;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListXattrs;
import io.curvefs.proto.Lookup;
import io.curvefs.proto.Open;
import io.curvefs.proto.Partition;
import io.curvefs.proto.PendingAge;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Watch;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.space.VolumeLayout;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Serves linearizable namespace reads on the group's leader. Thread-safe.
 *
 * @param readers the executor for large reads
 */
record NamespaceReadService(
    DirectoryPageReader pages,
    SessionAdmission admission,
    SpaceQueryService space,
    PendingWriteService pendingWrites,
    Executor readers,
    ScheduledExecutorService timer) {
  /** Maximum number of directory entries per response. */
  static final int ENTRIES_MAX = 4096;

  /** A GET_INODES request for up to this many inodes does not queue behind large reads. */
  private static final int SMALL_READ_INODES_MAX = 8;

  /** Number of chunks returned with an open, enough for a 256 MiB file. */
  private static final int CHUNKS_WITH_OPEN = 4;

  private static final int CHUNKS_MAX = 1024;

  /** Maximum number of inodes per GET_FILES request, and of chunks per inode. */
  private static final int FILES_MAX = 1000;

  private static final int CHUNKS_PER_FILE_MAX = 64;

  /** A GET_FILES response ends with the file that reaches this many extents, about 2 MiB. */
  static final int EXTENTS_OF_FILES_MAX = 32_768;

  private static final int LOCKED_PAUSE_MICROS = 500;
  private static final int PARTITIONS_MAX = 100_000;
  private static final int GARBAGE_ROWS_COUNTED_MAX = 10_000;

  CompletableFuture<ReadReply> handle(
      MetadataRaftGroup group, ReadRequest request, Deadline deadline) {
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    if (!LostBlockFilter.concerns(request)) {
      return handle(group, leadership, request, deadline);
    }
    LostBlockFilter filter;
    try {
      filter = space.lostBlocks(group, leadership, request.getTarget().getFileSystem());
    } catch (ErrorCodeException e) {
      return RpcErrors.failed(e);
    }
    return handle(group, leadership, request, deadline)
        .thenCompose(reply -> filter.apply(request, reply));
  }

  private CompletableFuture<ReadReply> handle(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request, Deadline deadline) {
    if (request.hasOpen()) {
      group.foreground().record();
      return open(group, leadership, request, deadline);
    }
    if (ChangeNoticeService.isWait(request.getGetInodes())) {
      return ChangeNoticeService.await(group, leadership, request);
    }
    if (request.hasAwaitUploads() || request.hasAwaitUploadRequests() || request.hasListPending()) {
      return pendingWrites.handle(group, leadership, request);
    }
    if (request.hasRecordReads()) {
      return AccessTimeService.handle(group, leadership, request, readers);
    }
    if (request.hasFenceSlices() || request.hasQueueLeakedObjects()) {
      return LeakedObjectService.handle(group, leadership, request);
    }
    if (request.hasGetSpace()
        || request.hasCheckSpace()
        || request.hasGetDiscards()
        || request.hasCompareReuse()
        || request.hasRecordReuse()
        || request.hasGetHeldSpace()) {
      return space.handle(group, leadership, request);
    }
    if (request.hasFlushNumber()) {
      return MappedFileService.beforeCopy(leadership, request)
          .thenCompose(flushed -> group.barrier(leadership))
          .thenCompose(passed -> start(group, leadership, request, deadline));
    }
    CompletableFuture<ReadReply> read =
        group.readBarrier().thenCompose(passed -> start(group, leadership, request, deadline));
    return request.getGetInodes().hasCompared()
        ? read.thenCompose(reply -> ChangeNoticeService.compare(group, leadership, request, reply))
        : read;
  }

  /** Performs a small read on this thread, and queues a large one. */
  private CompletableFuture<ReadReply> start(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request, Deadline deadline) {
    if (!readsManyRows(request)) {
      return attempt(group, leadership, request, deadline);
    }
    Deadline latestStart = deadline.latestStart();
    try {
      return CompletableFuture.<CompletableFuture<ReadReply>>supplyAsync(
              () ->
                  latestStart.hasPassed()
                      ? RpcErrors.failed(RpcErrors.overloaded())
                      : attempt(group, leadership, request, deadline),
              readers)
          .thenCompose(reply -> reply);
    } catch (RejectedExecutionException e) {
      return RpcErrors.failed(e);
    }
  }

  private static boolean readsManyRows(ReadRequest request) {
    return request.hasListDirectory()
        || request.getGetInodes().getIdsCount() > SMALL_READ_INODES_MAX
        || request.hasGetFiles()
        || request.hasGetVersions()
        || request.hasGetContents()
        || request.hasListTrash()
        || request.getGetUsage().getPending()
        || request.getGetUsage().getGarbage()
        || request.getGetUsage().getTrashUsers()
        || request.hasGetQuotas()
        || request.hasScanChunks()
        || request.hasFindNames()
        || request.hasGetShared();
  }

  /** Performs the read, retrying after a short pause while a transaction has locked the rows. */
  private CompletableFuture<ReadReply> attempt(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request, Deadline deadline) {
    try {
      if (request.hasGetVersions()) {
        return CompletableFuture.completedFuture(leadership.versions().read(request));
      }
      long readTimestamp = leadership.leases().readTimestamp();
      ReadReply reply = read(group, leadership, request);
      return reply == null
          ? retryLater(
              group, leadership, deadline, () -> start(group, leadership, request, deadline))
          : CompletableFuture.completedFuture(
              ReadLeaseGranter.lease(leadership.leases(), request, readTimestamp, reply));
    } catch (ErrorCodeException e) {
      return RpcErrors.failed(e);
    }
  }

  private <T> CompletableFuture<T> retryLater(
      MetadataRaftGroup group,
      LeaderState leadership,
      Deadline deadline,
      Supplier<CompletableFuture<T>> again) {
    if (group.leadership() != leadership) { // this replica's rows may never be unlocked
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    if (deadline.hasPassed()) {
      return RpcErrors.failedWith(ErrorCode.BUSY, "a cross-group transaction is in progress");
    }
    CompletableFuture<@Nullable Void> pause = new CompletableFuture<>();
    timer.schedule(() -> pause.complete(null), LOCKED_PAUSE_MICROS, TimeUnit.MICROSECONDS);
    return pause.thenCompose(passed -> again.get());
  }

  /**
   * Performs the read. Returns null if a transaction is about to change or create the requested
   * rows.
   */
  private @Nullable ReadReply read(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request)
      throws ErrorCodeException {
    int fileSystem = request.getTarget().getFileSystem();
    for (long inode : inodesOf(request)) {
      if (TransactionLocks.isHeld(group.rows(), RowKeys.inode(fileSystem, inode))) {
        return null;
      }
      // A rename is acknowledged before the destination directory's group has applied it.
      if (dependsOnEntries(request)
          && TransactionLocks.isAnyNameHeld(group.rows(), fileSystem, inode)) {
        return null;
      }
    }
    NamespaceRows namespace = new NamespaceRows(group.rows(), fileSystem);
    return switch (request.getKindCase()) {
      case LOOKUP -> lookup(group, namespace, fileSystem, request.getLookup());
      case GET_INODES -> {
        ReadReply.Builder reply = ReadReply.newBuilder();
        for (long id : request.getGetInodes().getIdsList()) {
          Inode inode = namespace.inode(new InodeId(id));
          if (inode != null) {
            reply.addInodes(inode);
          }
        }
        yield reply.build();
      }
      case LIST_DIRECTORY ->
          pages.read(
              namespace,
              request.getListDirectory(),
              () -> ReadLeaseGranter.tryLeaseDirectory(leadership.leases(), request));
      case GET_CHUNKS -> chunks(namespace, request.getGetChunks());
      case GET_FILES -> files(namespace, request.getGetFiles());
      case GET_CONTENTS -> {
        try (RowSnapshot rows = group.raft().freezeRowsForLookups()) {
          ReadReply reply =
              new InodeContentsReader(rows, fileSystem).read(request.getGetContents());
          yield reply;
        }
      }
      case GET_XATTR -> xattr(namespace, request.getGetXattr());
      case LIST_XATTRS -> xattrNames(namespace, request.getListXattrs());
      case GET_LOCKS ->
          ReadReply.newBuilder()
              .addAllLocks(
                  FileLockRows.of(group.rows(), fileSystem, request.getGetLocks().getInode()))
              .build();
      case GET_QUOTAS -> QuotaRows.read(group.rows(), fileSystem, request.getGetQuotas());
      case GET_INLINE_BLOCK -> {
        GetInlineBlock get = request.getGetInlineBlock();
        InlineBlock block =
            new InlineBlockRows(group.rows(), fileSystem).block(get.getInode(), get.getSlice());
        yield block == null
            ? ReadReply.getDefaultInstance()
            : ReadReply.newBuilder().setInlineBlock(block).build();
      }
      case GET_USAGE -> usage(group, leadership, fileSystem, request.getGetUsage());
      case LIST_TRASH -> {
        try (RowSnapshot rows = group.raft().freezeRows()) {
          yield new TrashRowReader(rows, fileSystem).list(request.getListTrash(), ENTRIES_MAX);
        }
      }
      case SCAN_CHUNKS -> {
        try (RowSnapshot rows = group.raft().freezeRows()) {
          yield PagedRowScanner.of(rows, fileSystem).chunks(request.getScanChunks());
        }
      }
      case FIND_NAMES -> {
        try (RowSnapshot rows = group.raft().freezeRows()) {
          yield PagedRowScanner.of(rows, fileSystem).names(request.getFindNames());
        }
      }
      case GET_SHARED ->
          PagedRowScanner.of(group.rows(), fileSystem).shared(request.getGetShared());
      case OPEN,
          GET_VERSIONS,
          GET_SPACE,
          CHECK_SPACE,
          GET_HELD_SPACE,
          GET_DISCARDS,
          FENCE_SLICES,
          QUEUE_LEAKED_OBJECTS,
          COMPARE_REUSE,
          RECORD_REUSE,
          RECORD_READS,
          GET_LOST_REPLY,
          AWAIT_MAPPED_RECALL,
          AWAIT_UPLOADS,
          AWAIT_UPLOAD_REQUESTS,
          LIST_PENDING,
          DRAIN_INLINE_BLOCKS,
          VIEW,
          KIND_NOT_SET ->
          throw new ErrorCodeException(
              ErrorCode.BAD_REQUEST, "this metaserver does not support the read request");
    };
  }

  /**
   * Returns whether the response contains a directory's entries, or counts and timestamps that
   * change with them.
   */
  private static boolean dependsOnEntries(ReadRequest request) {
    return request.hasListDirectory() || request.hasGetInodes();
  }

  /** Returns the inodes whose rows the response contains. */
  private static List<Long> inodesOf(ReadRequest request) {
    return switch (request.getKindCase()) {
      case LOOKUP -> List.of(request.getLookup().getParent());
      case GET_INODES -> request.getGetInodes().getIdsList();
      case LIST_DIRECTORY -> List.of(request.getListDirectory().getInode());
      case GET_CHUNKS -> List.of(request.getGetChunks().getInode());
      case GET_FILES -> request.getGetFiles().getIdsList();
      case GET_XATTR -> List.of(request.getGetXattr().getInode());
      case LIST_XATTRS -> List.of(request.getListXattrs().getInode());
      case OPEN,
          GET_CONTENTS,
          GET_VERSIONS,
          GET_INLINE_BLOCK,
          DRAIN_INLINE_BLOCKS,
          GET_USAGE,
          GET_LOCKS,
          GET_QUOTAS,
          GET_SPACE,
          CHECK_SPACE,
          GET_HELD_SPACE,
          GET_DISCARDS,
          FENCE_SLICES,
          QUEUE_LEAKED_OBJECTS,
          COMPARE_REUSE,
          RECORD_REUSE,
          RECORD_READS,
          GET_LOST_REPLY,
          AWAIT_MAPPED_RECALL,
          AWAIT_UPLOADS,
          AWAIT_UPLOAD_REQUESTS,
          LIST_PENDING,
          LIST_TRASH,
          SCAN_CHUNKS,
          FIND_NAMES,
          GET_SHARED,
          VIEW,
          KIND_NOT_SET ->
          List.of();
    };
  }

  private static @Nullable ReadReply lookup(
      MetadataRaftGroup group, NamespaceRows namespace, int fileSystem, Lookup lookup)
      throws ErrorCodeException {
    InodeId parent = new InodeId(lookup.getParent());
    byte[] name = lookup.getName().toByteArray();
    if (TransactionLocks.isHeld(group.rows(), RowKeys.dentry(fileSystem, parent.value(), name))) {
      return null;
    }
    Dentry dentry = namespace.dentry(parent, lookup.getName());
    if (dentry == null) {
      Inode directory = namespace.inode(parent);
      // its path may resolve to another directory by now
      if (directory == null || directory.getNlink() == 0) {
        throw new ErrorCodeException(ErrorCode.ESTALE);
      }
      if (lookup.getMayBeAbsent() && directory.getType() == FileType.DIRECTORY) {
        return ReadReply.getDefaultInstance();
      }
      throw new ErrorCodeException(
          directory.getType() == FileType.DIRECTORY ? ErrorCode.ENOENT : ErrorCode.ENOTDIR);
    }
    if (TransactionLocks.isHeld(group.rows(), RowKeys.inode(fileSystem, dentry.getChild()))) {
      return null;
    }
    ReadReply.Builder reply = ReadReply.newBuilder().setDentry(dentry);
    boolean withChunks = lookup.getWithChunks() && dentry.getType() == FileType.REGULAR;
    InodeId child = new InodeId(dentry.getChild());
    if (withChunks) {
      InodeWithChunks found =
          readConsistently(
              namespace, child, inode -> firstChunks(namespace, inode, CHUNKS_WITH_OPEN));
      if (found != null) {
        reply.addInodes(found.inode).addAllChunks(found.chunks).setChunksKnown(CHUNKS_WITH_OPEN);
      }
    } else {
      Inode inode = namespace.inode(child);
      if (inode != null) {
        reply.addInodes(inode);
      }
    }
    return reply.build();
  }

  static ReadReply chunks(NamespaceRows namespace, GetChunks get) throws ErrorCodeException {
    int count = Math.max(1, Math.min(CHUNKS_MAX, get.getCount()));
    InodeWithChunks found =
        readConsistently(
            namespace,
            new InodeId(get.getInode()),
            inode -> chunks(namespace, inode, get.getFirst(), count));
    if (found == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return ReadReply.newBuilder().addInodes(found.inode).addAllChunks(found.chunks).build();
  }

  private static ReadReply files(NamespaceRows namespace, GetFiles get) throws ErrorCodeException {
    if (get.getIdsCount() < 1 || get.getIdsCount() > FILES_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "1 to " + FILES_MAX + " files at once, not " + get.getIdsCount());
    }
    int count = Math.max(1, Math.min(CHUNKS_PER_FILE_MAX, get.getChunks()));
    ReadReply.Builder reply = ReadReply.newBuilder();
    int extents = 0;
    int lookedAt = 0;
    while (lookedAt < get.getIdsCount() && extents < EXTENTS_OF_FILES_MAX) {
      InodeWithChunks found =
          readConsistently(
              namespace,
              new InodeId(get.getIds(lookedAt++)),
              inode -> firstChunks(namespace, inode, count));
      if (found != null && found.inode.getType() == FileType.REGULAR) {
        reply.addFiles(
            FileChunks.newBuilder()
                .setInode(found.inode)
                .addAllChunks(found.chunks)
                .setChunksKnown(count));
        for (IndexedChunk chunk : found.chunks) {
          extents += PagedRowScanner.weight(chunk.getChunk());
        }
      }
    }
    return reply.setIdsProcessed(lookedAt).build();
  }

  private static ReadReply usage(
      MetadataRaftGroup group, LeaderState leadership, int fileSystem, GetUsage request) {
    ReadReply.Builder reply = ReadReply.newBuilder();
    if (request.getPending()) {
      long now = group.clockBounds().latestMillis();
      try (RowSnapshot rows = group.raft().freezeRows()) {
        PendingAge oldest = new PendingWriteRows(rows, fileSystem).oldest();
        reply
            .setNowMillis(now)
            .setPendingMillis(oldest == null ? 0 : Math.max(1, now - oldest.getTime()));
      }
    }
    if (request.getTrashUsers()) {
      reply.addAllTrashUsers(new TrashRowReader(group.rows(), fileSystem).users());
    }
    if (request.getGarbage()) {
      reply.setGarbageRows(
          group.rows().scan(RowKeys.garbage(fileSystem), null, GARBAGE_ROWS_COUNTED_MAX).size());
    }
    for (Row row : group.rows().scan(RowKeys.partitions(fileSystem), null, PARTITIONS_MAX)) {
      Partition partition = row.parse(Partition.parser());
      reply
          .setUsedBytes(reply.getUsedBytes() + partition.getBytes())
          .setUsedInodes(reply.getUsedInodes() + partition.getInodes())
          .setTrashedInodes(reply.getTrashedInodes() + partition.getTrashedInodes())
          .addAllTrashedBytes(partition.getTrashedBytesList());
    }
    return reply
        .setHeldBytes(
            RetainedObjects.bytes(group.rows(), HoldKeys.retainedBytes(fileSystem))
                + leadership.backupSpace().blocks(fileSystem) * VolumeLayout.BLOCK_BYTES)
        .build();
  }

  static ReadReply xattr(NamespaceRows namespace, GetXattr get) throws ErrorCodeException {
    byte[] value = namespace.xattr(existing(namespace, get.getInode()), get.getName());
    if (value == null) {
      throw new ErrorCodeException(ErrorCode.ENODATA);
    }
    return ReadReply.newBuilder().setValue(ByteString.copyFrom(value)).build();
  }

  static ReadReply xattrNames(NamespaceRows namespace, ListXattrs list) throws ErrorCodeException {
    InodeId id = existing(namespace, list.getInode());
    return namespace.hasXattrsInRangeOf(id)
        ? ReadReply.newBuilder().addAllNames(namespace.xattrNames(id)).build()
        : ReadReply.newBuilder().setRangeHasNoXattrs(true).build();
  }

  private static InodeId existing(NamespaceRows namespace, long id) throws ErrorCodeException {
    InodeId inode = new InodeId(id);
    if (namespace.inode(inode) == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    return inode;
  }

  /**
   * Records the open before reading the inode, so that a concurrent unlink keeps the file for the
   * opener.
   */
  private CompletableFuture<ReadReply> open(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request, Deadline deadline) {
    SessionId session = new SessionId(request.getTarget().getSession());
    return admission
        .admit(group, leadership, session)
        .thenCompose(admitted -> MappedFileService.beforeOpen(leadership, request))
        .thenCompose(flushed -> attemptOpen(group, leadership, session, request, deadline));
  }

  private CompletableFuture<ReadReply> attemptOpen(
      MetadataRaftGroup group,
      LeaderState leadership,
      SessionId session,
      ReadRequest request,
      Deadline deadline) {
    Open open = request.getOpen();
    int fileSystem = request.getTarget().getFileSystem();
    FileKey file = new FileKey(fileSystem, new InodeId(open.getInode()));
    // Until a session has reported its open files to this leader, its request is the only evidence.
    boolean heldAlready =
        (open.getReopens() && !leadership.opens().isReported(session))
            || leadership.opens().isOpenBy(file, session);
    if (!leadership.opens().open(file, session, open.getNumber())) {
      return retryLater(
          group,
          leadership,
          deadline,
          () -> attemptOpen(group, leadership, session, request, deadline));
    }
    if (open.getUnwatched()) {
      leadership
          .notices()
          .narrow(session, file, Watch.newBuilder().setOpenNumber(open.getNumber()).build());
    }
    return group
        .barrier(leadership)
        .thenCompose(
            passed -> {
              // the session ended before the open was recorded
              if (!SessionAdmission.isAdmitted(group, session)) {
                leadership.removeSession(session);
                return RpcErrors.failedWith(
                    ErrorCode.SESSION_EXPIRED, "session " + session + " has expired");
              }
              if (TransactionLocks.isHeld(
                  group.rows(), RowKeys.inode(fileSystem, open.getInode()))) {
                undoOpen(leadership, file, session, open, heldAlready);
                return retryLater(
                    group,
                    leadership,
                    deadline,
                    () -> attemptOpen(group, leadership, session, request, deadline));
              }
              long readTimestamp = leadership.leases().readTimestamp();
              NamespaceRows namespace = new NamespaceRows(group.rows(), fileSystem);
              Inode inode = namespace.inode(file.inode());
              // An unlinked file can be reopened only by a session that has it open
              // (/proc/self/fd).
              if (inode == null || (inode.getNlink() == 0 && !heldAlready)) {
                undoOpen(leadership, file, session, open, heldAlready);
                return CompletableFuture.failedFuture(new ErrorCodeException(ErrorCode.ENOENT));
              }
              boolean isShared =
                  !leadership.leases().isSettled()
                      || leadership.opens().isOpenByOthers(file, session);
              return CompletableFuture.completedFuture(
                  ReadLeaseGranter.lease(
                      leadership.leases(),
                      request,
                      readTimestamp,
                      opened(namespace, file.inode()).toBuilder().setShared(isShared).build()));
            });
  }

  private static void undoOpen(
      LeaderState leadership, FileKey file, SessionId session, Open open, boolean heldAlready) {
    if (!heldAlready) {
      leadership.opens().close(file, session, open.getNumber());
      leadership.notices().onClosed(session, file);
    }
  }

  private static ReadReply opened(NamespaceRows namespace, InodeId id) {
    InodeWithChunks found =
        readConsistently(namespace, id, inode -> firstChunks(namespace, inode, CHUNKS_WITH_OPEN));
    if (found == null) {
      throw new IllegalStateException("inode " + id + " is held open and is gone");
    }
    return ReadReply.newBuilder()
        .addInodes(found.inode)
        .addAllChunks(found.chunks)
        .setChunksKnown(CHUNKS_WITH_OPEN)
        .build();
  }

  private record InodeWithChunks(Inode inode, List<IndexedChunk> chunks) {}

  /**
   * Reads an inode and its chunks at the same data version despite concurrent changes, or returns
   * null if the inode does not exist. The old length combined with the chunks of a truncated file
   * would read as zeros.
   */
  private static @Nullable InodeWithChunks readConsistently(
      NamespaceRows namespace, InodeId id, Function<Inode, List<IndexedChunk>> chunks) {
    Inode inode = namespace.inode(id);
    while (inode != null) {
      List<IndexedChunk> found = chunks.apply(inode);
      Inode after = namespace.inode(id);
      if (after != null && after.getDataVersion() == inode.getDataVersion()) {
        return new InodeWithChunks(inode, found);
      }
      inode = after;
    }
    return null;
  }

  /** Returns the existing chunks whose index is below {@code count}. */
  private static List<IndexedChunk> firstChunks(NamespaceRows namespace, Inode inode, int count) {
    if (inode.getType() != FileType.REGULAR || inode.getLength() == 0) {
      return List.of();
    }
    return chunks(namespace, inode, 0, count);
  }

  private static List<IndexedChunk> chunks(
      NamespaceRows namespace, Inode inode, int first, int count) {
    return namespace.chunksFrom(inode, first, count).stream()
        .filter(chunk -> chunk.index() - first < count)
        .map(
            chunk ->
                IndexedChunk.newBuilder().setIndex(chunk.index()).setChunk(chunk.chunk()).build())
        .toList();
  }
}
