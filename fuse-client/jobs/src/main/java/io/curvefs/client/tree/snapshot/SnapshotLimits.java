package io.curvefs.client.tree.snapshot;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.text.ByteSize;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SnapshotInfo;
import java.io.IOException;
import java.time.Duration;
import java.util.List;

/**
 * Enforces {@code Quota.snapshot_bytes_max} on the snapshots that a user adds to one directory.
 * Invariant: a snapshot is charged before the usage is checked, and published only afterwards, so
 * concurrent jobs cannot exceed a limit together. An administrator's snapshots are exempt.
 *
 * @param directory the snapshot directory, whose quotas are charged
 */
public record SnapshotLimits(
    NamespaceClient namespace, MetaClient meta, JobCaller caller, InodeId directory) {
  private static final Duration TIMEOUT = Duration.ofSeconds(20);
  private static final int SEARCH_THREADS = 16;

  /** Charges the users' snapshots that a tree had before it got a limit. Can be repeated. */
  public static void chargeExisting(NamespaceClient namespace, InodeId tree) throws IOException {
    SnapshotSearchJob.Listener charger =
        (job, path, top) -> {
          SnapshotInfo info = SnapshotLayout.infoOf(top);
          try {
            if (!info.getCharged() && info.getCreator() != 0) {
              describe(namespace, top.getId(), info.toBuilder().setCharged(true).build());
            }
          } catch (ErrorCodeException e) {
            if (e.errorCode() != ErrorCode.ENOENT) { // otherwise it was deleted meanwhile
              throw e;
            }
          }
        };
    new TreeJobContext(JobCaller.ROOT, tree, SEARCH_THREADS)
        .run(new SnapshotSearchJob(namespace, charger));
  }

  private static void describe(NamespaceClient namespace, long top, SnapshotInfo info)
      throws ErrorCodeException {
    namespace
        .forSnapshotJob()
        .setAttributes(SetAttributes.newBuilder().setInode(top).setSnapshotInfo(info));
  }

  /** Rejects the snapshot of a tree before anything is copied, if that is already certain. */
  void admit(Inode tree) throws ErrorCodeException {
    if (caller.isAdmin()) {
      return;
    }
    for (long source : limited(tree.getExtras())) {
      requireStoredUnder(source);
    }
    requireWithin(limited(destination()), 0);
  }

  /** Checks a directory in the tree, which may have a limit of its own. */
  void admitSubdirectory(Inode source) throws ErrorCodeException {
    if (!caller.isAdmin() && source.getExtras().getQuota().hasSnapshotBytesMax()) {
      requireStoredUnder(source.getId());
    }
  }

  private void requireStoredUnder(long quota) throws ErrorCodeException {
    InodeExtras destination = destination();
    if (!destination.getTreesList().contains(quota)
        && !destination.getQuota().hasSnapshotBytesMax()) {
      throw new ErrorCodeException(
          ErrorCode.EDQUOT,
          "a quota limits the snapshots of these files, and this one would be stored outside it:"
              + " take a snapshot of a directory inside the quota, or ask an administrator to give"
              + " the .snapshots directory a limit with 'curvefs quota set --snapshot-bytes'");
    }
  }

  /**
   * Charges a complete, unpublished snapshot, and returns the description to publish it with.
   *
   * @throws ErrorCodeException EDQUOT; the caller must then remove the snapshot
   */
  SnapshotInfo charge(InodeId top, SnapshotInfo info) throws ErrorCodeException {
    List<Long> limits = caller.isAdmin() ? List.of() : limited(destination());
    if (limits.isEmpty()) {
      return info;
    }
    SnapshotInfo charged = info.toBuilder().setCharged(true).build();
    describe(namespace, top.value(), charged);
    requireWithin(limits, info.getBytes());
    return charged;
  }

  /** The usage already includes {@code ownBytes}. */
  private void requireWithin(List<Long> limits, long ownBytes) throws ErrorCodeException {
    if (limits.isEmpty()) {
      return;
    }
    for (QuotaUse use : new QuotaClient(meta).count(limits, TIMEOUT).uses().values()) {
      if (!use.getQuota().hasSnapshotBytesMax()) {
        continue;
      }
      long max = use.getQuota().getSnapshotBytesMax();
      if (max == 0) {
        throw new ErrorCodeException(
            ErrorCode.EDQUOT, "a quota forbids users' snapshots here: ask an administrator");
      }
      if (use.getSnapshotBytes() > max) {
        throw new ErrorCodeException(
            ErrorCode.EDQUOT,
            ("a quota limits the snapshots here to %s, and the others already have %s%s: delete"
                    + " some, or ask an administrator to raise the limit")
                .formatted(
                    ByteSize.text(max),
                    ByteSize.text(use.getSnapshotBytes() - ownBytes),
                    ownBytes == 0 ? "" : ", so " + ByteSize.text(ownBytes) + " more do not fit"));
      }
    }
  }

  private InodeExtras destination() throws ErrorCodeException {
    return namespace.freshAttributes(directory).extras();
  }

  /** Returns those of an inode's quota directories that have a snapshot limit. */
  private List<Long> limited(InodeExtras inode) throws ErrorCodeException {
    List<InodeId> quotas = inode.getTreesList().stream().map(InodeId::new).toList();
    return namespace.remover().inodes(quotas).values().stream()
        .filter(quota -> quota.getExtras().getQuota().hasSnapshotBytesMax())
        .map(Inode::getId)
        .toList();
  }
}
