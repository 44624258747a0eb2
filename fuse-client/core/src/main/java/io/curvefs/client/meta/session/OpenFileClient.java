package io.curvefs.client.meta.session;

import io.curvefs.client.meta.session.MutationSender.MutationCall;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Open;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.Deadline;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Registers the opens and closes of this session with the metaservers, which retain a removed file
 * while it is open. Thread-safe.
 */
public final class OpenFileClient {
  private final MountRoutingTable routes;
  private final SessionKeeper sessions;
  private final OpenFileTracker openFiles;
  private final OpenFileReporter reporter;
  private final MetadataReader reads;
  private final MutationSender mutations;
  private final Consumer<RaftGroupId> useGroup;

  OpenFileClient(
      MountRoutingTable routes,
      SessionKeeper sessions,
      OpenFileTracker openFiles,
      OpenFileReporter reporter,
      MetadataReader reads,
      MutationSender mutations,
      Consumer<RaftGroupId> useGroup) {
    this.routes = routes;
    this.sessions = sessions;
    this.openFiles = openFiles;
    this.reporter = reporter;
    this.reads = reads;
    this.mutations = mutations;
    this.useGroup = useGroup;
  }

  /**
   * Opens a file and returns its current attributes and first chunks. The inode stays open until
   * {@link #closed}.
   *
   * @param wantsLease whether to ask for a lease
   * @param appends whether the open is for appending, and so probably needs no notices
   */
  public ReadResponse open(InodeId inode, boolean wantsLease, boolean appends)
      throws ErrorCodeException {
    RaftGroupId group = routes.groupOf(inode);
    useGroup.accept(group);
    long number = openFiles.beginOpen();
    try {
      ReadRequest.Builder request =
          ReadRequest.newBuilder()
              .setOpen(
                  Open.newBuilder()
                      .setInode(inode.value())
                      .setNumber(number)
                      .setReopens(openFiles.isOpen(inode))
                      .setUnwatched(appends && openFiles.tryUnwatch(inode, number))
                      .setKnowsSnapshots(true));
      Deadline deadline = mutations.deadline();
      ReadResponse response =
          mutations.inSession(
              deadline,
              session ->
                  !wantsLease
                      ? ReadResponse.unleased(
                          RpcFutures.await(
                              reads.scheduler(),
                              reads.send(group, request, session.id.value(), deadline)))
                      : RpcFutures.await(
                          reads.scheduler(),
                          reads.readLeased(group, request, session.id.value(), deadline)));
      opened(inode, number, response.reply().getShared());
      return response;
    } catch (ErrorCodeException e) {
      if (e.isInDoubt()) {
        // the open may still be applied, so report a close
        openFiles.opened(inode, number);
        openFiles.close(inode);
      }
      throw e;
    } finally {
      openFiles.endOpen(number);
    }
  }

  /**
   * Opens a file locally, without a request, until {@link #closed}. The open is reported with the
   * next heartbeat or by {@link #removing}.
   *
   * @return false if a removal in flight may affect it, in which case the caller must send an open
   *     request
   */
  public boolean openLocally(InodeId inode) throws ErrorCodeException {
    useGroup.accept(routes.groupOf(inode));
    return openFiles.openLocally(inode);
  }

  /** Creates a file that is held open until {@link #closed}. */
  public MutationResult createOpen(InodeId parent, MutateRequest.Builder create)
      throws ErrorCodeException {
    long number = openFiles.beginOpen();
    create.getCreateBuilder().setOpenNumber(number);
    try {
      MutationResult changed = mutations.changeOnce(parent, create);
      // Another mount may have found the file before a repeated request was answered.
      opened(
          new InodeId(changed.reply().getInode().getId()),
          number,
          changed.reply().getChangedBefore());
      return changed;
    } finally {
      openFiles.endOpen(number);
    }
  }

  private void opened(InodeId inode, long number, boolean isShared) {
    openFiles.opened(inode, number);
    Objects.requireNonNull(openFiles.watchOf(inode)).updaters().onOpened(isShared);
  }

  public boolean isOpen(InodeId inode) {
    return openFiles.isOpen(inode);
  }

  public void closed(InodeId inode) {
    openFiles.close(inode);
  }

  /** Reports closed files now instead of with the next heartbeat. */
  public void reportNow() {
    try {
      reporter.report(sessions.current(Deadline.in(reads.scheduler(), Duration.ofMillis(1))));
    } catch (ErrorCodeException e) {
      // There is no session now; the next session sends the report.
    }
  }

  /**
   * The target of a directory entry that is about to be removed.
   *
   * @param inode null if the entry does not exist
   */
  public record RemovalTarget(@Nullable InodeId inode) {}

  /**
   * Runs a removal after making sure that the metaservers know whether this mount has the target
   * open.
   *
   * @param target the target, or null if unknown
   * @param scope the inodes that must not be opened locally meanwhile, or null for all
   */
  public MutationResult removing(
      @Nullable RemovalTarget target, @Nullable List<InodeId> scope, MutationCall removal)
      throws ErrorCodeException {
    openFiles.beginRemoval(scope);
    try {
      if (target == null ? openFiles.hasUnreportedOpens() : openFiles.isUnreported(target.inode)) {
        mutations.inSession(
            session -> {
              reporter.reportLocalOpens(session, mutations.deadline());
              return session;
            });
      }
      return removal.run();
    } finally {
      openFiles.endRemoval(scope);
    }
  }
}
