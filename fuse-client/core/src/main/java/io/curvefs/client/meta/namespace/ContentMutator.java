package io.curvefs.client.meta.namespace;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.cache.InodeCache;
import io.curvefs.client.meta.session.MutationChannel;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.DiscardPending;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Preallocate;
import io.curvefs.proto.PunchHole;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.Timestamp;
import java.util.Collection;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Changes the extents and pending marks of files, and caches the results. Thread-safe. */
public final class ContentMutator {
  private final MutationChannel changes;
  private final InodeCache inodeCache;
  private final OwnChunkChanges ownChunks;

  ContentMutator(MutationChannel changes, InodeCache inodeCache, OwnChunkChanges ownChunks) {
    this.changes = changes;
    this.inodeCache = inodeCache;
    this.ownChunks = ownChunks;
  }

  private static MutateRequest.Builder mutation() {
    return MutateRequest.newBuilder();
  }

  public Attributes preallocate(Preallocate.Builder request) throws ErrorCodeException {
    return inodeCache.putMutated(
        changes.change(new InodeId(request.getInode()), mutation().setPreallocate(request)));
  }

  public void share(ShareChunks.Builder share) throws ErrorCodeException {
    changes.change(new InodeId(share.getInode()), mutation().setShareChunks(share));
  }

  /**
   * Replaces a chunk's extents with ones that hold the same data in other objects.
   *
   * @param session the session that wrote the objects; after it ends they may be collected as
   *     leaked
   * @throws ErrorCodeException CHANGED if the chunk now starts with different extents
   */
  public void compact(ReplaceExtents.Builder replace, SessionId session) throws ErrorCodeException {
    compact(replace, session, false);
  }

  /** Compacts a chunk, and may ask the metaserver to defer the upload of the inline blocks. */
  public void compact(ReplaceExtents.Builder replace, SessionId session, boolean defersUpload)
      throws ErrorCodeException {
    InodeId inode = new InodeId(replace.getInode());
    MutateRequest.Builder request = mutation().setCompact(replace).setDeferUpload(defersUpload);
    ownChunks.replace(replace, () -> changes.changeIn(session, inode, request));
  }

  /** Frees whole blocks of a file on volumes. */
  public Attributes punchHole(PunchHole.Builder punch) throws ErrorCodeException {
    return inodeCache.putMutated(
        changes.change(new InodeId(punch.getInode()), mutation().setPunchHole(punch)));
  }

  /** Commits slices to a file, without attributes or a condition. */
  public Attributes commit(CommitExtents.Builder commit) throws ErrorCodeException {
    return commit(commit, SetAttributes.getDefaultInstance(), false, request -> {});
  }

  /**
   * Commits slices to a file.
   *
   * @param attributes attributes to change atomically with the commit: only mode, owner and access
   *     time
   * @param defersUpload whether the metaserver is asked to defer the upload of the inline blocks
   * @param condition sets the request's {@code if_version}, in each session that sends it
   * @throws ErrorCodeException CHANGED if the session was lost and later changes to the file make
   *     it impossible to determine whether this commit was applied; for journaled slices, if the
   *     commit was already applied
   */
  public Attributes commit(
      CommitExtents.Builder commit,
      SetAttributes attributes,
      boolean defersUpload,
      Consumer<CommitExtents.Builder> condition)
      throws ErrorCodeException {
    if (!commit.getRepeated()) { // a retry keeps the version that its first attempt knew
      Attributes last = inodeCache.lastAttributes(new InodeId(commit.getInode()));
      commit.setKnownVersion(last == null ? 0 : last.dataVersion());
    }
    MutateRequest.Builder request =
        with(attributes, commit.getChanged()).setCommit(commit).setDeferUpload(defersUpload);
    InodeId inode = new InodeId(commit.getInode());
    Runnable update = () -> condition.accept(request.getCommitBuilder());
    return ownChunks.commit(commit, () -> changes.change(inode, request, update));
  }

  /**
   * Sets a pending mark. Requires {@code PendingWriteClient.isAvailable}.
   *
   * @return null if the mark was refused, so that the caller must commit the blocks instead
   */
  public @Nullable Attributes markPending(MarkPending.Builder mark) throws ErrorCodeException {
    MutateRequest.Builder request = mutation().setMarkPending(mark);
    try {
      return inodeCache.putMutated(changes.change(new InodeId(mark.getInode()), request));
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.WRONG_STATE) {
        throw e;
      }
      return null;
    }
  }

  /** Gives up the pending data of these writers. The file keeps its committed content. */
  public Attributes discardPending(InodeId file, Collection<Long> writers)
      throws ErrorCodeException {
    DiscardPending.Builder discard =
        DiscardPending.newBuilder().setInode(file.value()).addAllWriters(writers);
    return inodeCache.putMutated(changes.change(file, mutation().setDiscardPending(discard)));
  }

  /**
   * Returns a request builder that also carries attribute changes.
   *
   * @param changed the time at which they were set, or later
   */
  private static MutateRequest.Builder with(SetAttributes attributes, Timestamp changed) {
    if (attributes.equals(SetAttributes.getDefaultInstance())) {
      return mutation();
    }
    return mutation().setAttributes(attributes).setTime(changed);
  }

  /**
   * Commits volume blocks to a file.
   *
   * @param attributes attributes to change atomically with the commit: only mode, owner and access
   *     time
   * @param session the session that reserved the blocks, or null if no reserved blocks are needed
   */
  public Attributes commit(
      CommitBlocks.Builder commit, SetAttributes attributes, @Nullable SessionId session)
      throws ErrorCodeException {
    InodeId inode = new InodeId(commit.getInode());
    MutateRequest.Builder request = with(attributes, commit.getChanged()).setCommitBlocks(commit);
    return inodeCache.putMutated(
        session == null
            ? changes.change(inode, request)
            : changes.changeIn(session, inode, request));
  }

  /**
   * Commits attributes that this mount has already exposed to applications.
   *
   * @param changed the time of the change
   */
  public void setAttributes(SetAttributes attributes, Timestamp changed) throws ErrorCodeException {
    InodeId inode = new InodeId(attributes.getInode());
    inodeCache.putMutated(
        changes.change(inode, mutation().setTime(changed).setSetAttributes(attributes)));
  }
}
