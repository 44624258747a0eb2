package io.curvefs.client.vfs;

import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.pagecache.StaleReadGuard;
import io.curvefs.client.quota.QuotaEnforcer;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.function.UnaryOperator;

/** Implements getattr and setattr, in order with this mount's uncommitted writes. Thread-safe. */
public final class AttributeOperations {
  static final Duration ROOT_ATTRIBUTES_TIMEOUT = Duration.ofSeconds(2);

  private final NamespaceClient namespace;
  private final OpenFiles files;
  private final PendingDataGate pending;
  private final QuotaEnforcer quotas;
  private final StaleReadGuard staleReads;
  private final FileRewrites rewrites;
  private final VfsOptions options;

  AttributeOperations(
      NamespaceClient namespace,
      MetaClient meta,
      OpenFiles files,
      QuotaEnforcer quotas,
      StaleReadGuard staleReads,
      WritebackSelector writeback,
      VfsOptions options) {
    this.namespace = namespace;
    this.files = files;
    this.pending = files.pending();
    this.quotas = quotas;
    this.staleReads = staleReads;
    this.rewrites = new FileRewrites(namespace, meta, files, writeback);
    this.options = options;
  }

  /** Returns the attributes as seen by this mount, including its own uncommitted writes. */
  public Attributes get(InodeId inode) throws ErrorCodeException {
    return get(inode, pending::show);
  }

  Attributes get(InodeId inode, UnaryOperator<Attributes> show) throws ErrorCodeException {
    FileIo open = files.find(inode);
    return open == null
        ? record(show.apply(fetch(inode)))
        : open.withAllAppends(() -> record(show.apply(fetchOpen(inode))));
  }

  /** Whether this mount may show other attributes than the metaserver has. */
  public boolean mayHaveUncommitted(InodeId inode) {
    return files.find(inode) != null;
  }

  private Attributes fetchOpen(InodeId inode) throws ErrorCodeException {
    Attributes current = files.remoteChanges.attributesIfNeeded(inode);
    return current != null ? current : staleReads.attributesOfOpenFile(inode);
  }

  /**
   * Fetches attributes. The root falls back to cached attributes: every control request (such as
   * for statistics) and unmount first stats the root, and a metaserver outage must not block them.
   */
  private Attributes fetch(InodeId inode) throws ErrorCodeException {
    return inode.equals(options.root())
        ? namespace.attributesOrLast(inode, ROOT_ATTRIBUTES_TIMEOUT)
        : namespace.attributes(inode);
  }

  private Attributes record(Attributes current) {
    Attributes attributes = files.pageCache.reported(current);
    staleReads.recordAttributes(attributes);
    return files.accessTimes.show(attributes);
  }

  /**
   * Changes attributes, ordered after earlier writes. For a new file that is being written, the
   * change may be deferred and is then committed, or lost, together with the data.
   *
   * @return the attributes as they are, or will be, at the metaserver
   */
  public Attributes set(SetAttributes.Builder set) throws IOException {
    options.requireWritable();
    InodeId inode = new InodeId(set.getInode());
    if (!namespace.isAlreadyApplied()) {
      quotas.chargeOwnerChange(set);
    }
    files.accessTimes.beforeSet(set);
    if (!set.hasLength()) {
      FileIo open = files.find(inode);
      if (open == null) {
        return namespace.setAttributesOnce(set);
      }
      // Checked last, because the final flush may start at any moment and miss the change.
      return mayDefer(set, inode) && open.attachToCommit(set) && !files.refusesWrites()
          ? get(inode)
          : open.setAttributes(set, () -> namespace.setAttributesOnce(set));
    }
    if (set.getLength() > 0) {
      pending.awaitCurrent(inode);
      set.setDespitePending(true);
    }
    rewrites.beforeTruncation(set);
    return files.withContent(
        inode,
        file -> {
          quotas.chargeGrowth(file, set.getLength());
          Attributes after = file.setAttributes(set, () -> namespace.setAttributesOnce(set));
          files.pageCache.changedLocally(inode, after.previousDataVersion(), after.dataVersion());
          file.changed();
          Optional.ofNullable(files.dirtyRecordOf(inode)).ifPresent(DirtyFileRecord::onTruncated);
          files.pageCache.onTruncated(inode);
          return after;
        });
  }

  /** Whether a change may move the content to the trash, and so needs a {@code DeleterScope}. */
  public boolean mayKeepContent(SetAttributes.Builder set) {
    return rewrites.mayKeepContent(set);
  }

  /**
   * Whether a change may become visible late, or be lost with data that cannot be written. This
   * holds if other mounts see the file as empty and the change revokes no permission.
   */
  private boolean mayDefer(SetAttributes.Builder set, InodeId inode) throws ErrorCodeException {
    Attributes last = namespace.lastCached(inode);
    return last != null
        && last.length() == 0
        && !pending.isPending(last)
        && !AttributesToCommit.revokesPermissions(set, get(inode));
  }

  /**
   * Extends an attribute change to clear setuid and setgid, unless it sets the mode itself.
   *
   * @param caller the caller, which lacks the privilege to preserve these bits
   */
  public void clearSetuidBits(SetAttributes.Builder set, ControlXattrs.CallerCredentials caller)
      throws ErrorCodeException {
    if (!set.hasMode()) {
      Attributes now = get(new InodeId(set.getInode()));
      int mode = SetuidBits.clearedMode(now, caller);
      if (mode != now.mode()) {
        set.setMode(mode);
      }
    }
  }

  /**
   * Clears setuid and setgid on a write by a caller that lacks the privilege to preserve them.
   *
   * @return whether any bit was cleared
   */
  public boolean clearSetuidBits(InodeId inode, ControlXattrs.CallerCredentials caller)
      throws IOException {
    Attributes last = namespace.lastKnown(inode);
    int mode = SetuidBits.clearedMode(last, caller);
    if (mode == last.mode()) {
      return false;
    }
    set(SetAttributes.newBuilder().setInode(inode.value()).setMode(mode));
    return true;
  }
}
