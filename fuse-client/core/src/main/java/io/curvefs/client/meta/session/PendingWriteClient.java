package io.curvefs.client.meta.session;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.AwaitUploads;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HeldJournal;
import io.curvefs.proto.ListPending;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.Deadline;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reports this mount's write-back journal to the cluster, and asks about the pending marks of any
 * mount. Thread-safe.
 */
public final class PendingWriteClient {
  private static final Logger log = LoggerFactory.getLogger(PendingWriteClient.class);

  /** How long the first write-back mount of a file system waits until marks are enabled. */
  private static final Duration ENABLING_MAX = Duration.ofSeconds(5);

  private static final Duration ENABLING_PAUSE = Duration.ofMillis(50);

  private final MetaClient meta;
  private final SessionKeeper sessions;
  private final SessionRpcClient rpc;

  PendingWriteClient(MetaClient meta, SessionKeeper sessions, SessionRpcClient rpc) {
    this.meta = meta;
    this.sessions = sessions;
    this.rpc = rpc;
  }

  /**
   * Reports a journal now, and with every heartbeat and session from now on. Marks of a writer that
   * no live session reports are lost. Waits briefly until marks are available.
   *
   * @param journal must not block, and must list a writer until all its blocks are committed
   */
  public void hold(Supplier<HeldJournal> journal) {
    Deadline deadline = Deadline.in(meta.scheduler(), ENABLING_MAX);
    try {
      sessions.reportJournal(journal, deadline);
      while (journal.get().getAcceptsWrites() && !isEnabled() && !deadline.hasPassed()) {
        meta.scheduler().pause(ENABLING_PAUSE);
        sessions.refreshRouting(deadline);
      }
    } catch (ErrorCodeException e) {
      log.info("the next heartbeat will report the write-back journal: {}", e.getMessage());
    }
  }

  /** Whether files of this file system may have marks, as far as this mount knows. Never waits. */
  public boolean isEnabled() {
    return meta.fileSystem().getWriteBack() == FileSystem.WriteBack.ENABLED;
  }

  /** Whether this mount may set marks. Can become true at any time, and stays so. Never waits. */
  public boolean isAvailable() {
    return isEnabled() && rpc.isJournalReported();
  }

  /** Returns the session to which a write belongs now; 0 if there is none. Never waits. */
  public int session() {
    return sessions.latestId();
  }

  /** Returns that session, and the expired one that it replaces, if any. Never waits. */
  public List<Integer> recentSessions() {
    int previous = sessions.previousId();
    return previous == 0 ? List.of(session()) : List.of(session(), previous);
  }

  /** Whether this mount's journal has the data of a writer. Never waits. */
  public boolean holds(long writer) {
    return rpc.journal().getWritersList().contains(writer);
  }

  /** Starts a mark with the location of this mount. */
  public PendingWrite.Builder newMark() {
    return PendingWrite.newBuilder()
        .setHost(rpc.description().getHost())
        .setMountPoint(rpc.description().getMountPoint());
  }

  /** See {@link AwaitUploads}. Follows a split by itself only for a single file. */
  public CompletableFuture<ReadReply> await(
      RaftGroupId group, List<AwaitUploads.File> files, Duration wait) {
    AwaitUploads.Builder await =
        AwaitUploads.newBuilder().addAllFiles(files).setWaitMillis((int) wait.toMillis());
    return meta.reads().send(group, ReadRequest.newBuilder().setAwaitUploads(await), 0);
  }

  /**
   * Waits briefly for other mounts to wait for marks of this mount's journals, and returns those.
   */
  public List<AwaitUploads.File> awaitRequests(RaftGroupId group) throws ErrorCodeException {
    return meta.reads().awaitUploadRequests(group, rpc.journal().getWritersList());
  }

  /** See {@link ListPending}. The next page starts after the reply's {@code scan_after}. */
  public ReadReply list(RaftGroupId group, ByteString after) throws ErrorCodeException {
    ListPending.Builder list = ListPending.newBuilder().setAfter(after);
    return meta.reads().read(group, ReadRequest.newBuilder().setListPending(list), 0);
  }
}
