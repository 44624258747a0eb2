package io.curvefs.client.meta.session;

import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.id.InodeId;
import io.curvefs.proto.MutateReply;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The response to a mutation, and the changed inodes that may be cached under a lease.
 *
 * @param stamp the lease stamp, or null if nothing is leased
 * @param leased the inodes that the lease covers
 */
public record MutationResult(
    MutateReply reply, MetadataReadLeaseTracker.@Nullable LeaseStamp stamp, Set<Long> leased) {
  /**
   * Returns the stamp that validates an inode's attributes, or null if no valid lease covers them.
   */
  public MetadataReadLeaseTracker.@Nullable LeaseStamp leased(InodeId inode) {
    return isLeased(inode) && stamp != null && stamp.isValidFor(inode) ? stamp : null;
  }

  /**
   * Returns the stamp that validates a directory's entries, or null if no valid lease covers them.
   */
  public MetadataReadLeaseTracker.@Nullable LeaseStamp leasedEntries(InodeId directory) {
    return isLeased(directory) && stamp != null && stamp.isValidForEntries(directory)
        ? stamp
        : null;
  }

  private boolean isLeased(InodeId inode) {
    return leased.contains(inode.value());
  }

  /** Completes a mutation in the lease state. */
  static MutationResult complete(
      MetadataReadLeaseTracker leases,
      MutateReply reply,
      MetadataReadLeaseTracker.PendingMutation change) {
    if (reply.getChangedBefore()) {
      leases.invalidateScope(change);
    }
    List<InodeId> inodes = reply.getChangedList().stream().map(InodeId::new).toList();
    MetadataReadLeaseTracker.LeaseStamp leased = leases.completeMutation(change, inodes);
    if (reply.getLease() == 0) {
      return new MutationResult(reply, null, Set.of());
    }
    Set<Long> known = new HashSet<>(reply.getChangedList());
    known.removeAll(reply.getNotLeasedList());
    return new MutationResult(reply, leased, known);
  }
}
