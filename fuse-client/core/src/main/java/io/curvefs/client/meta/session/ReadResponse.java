package io.curvefs.client.meta.session;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A read response, parts of which may be cached under a lease.
 *
 * @param notLeased the inodes that the lease does not cover
 */
public record ReadResponse(
    ReadReply reply, MetadataReadLeaseTracker.@Nullable LeaseStamp stamp, Set<Long> notLeased) {
  public static ReadResponse unleased(ReadReply reply) {
    return new ReadResponse(reply, null, Set.of());
  }

  /**
   * Returns the stamp that validates the response for an inode and its directory entries, or null
   * if no lease covers the inode.
   */
  public MetadataReadLeaseTracker.@Nullable LeaseStamp leased(InodeId inode) {
    return reply.getLease() == 0 || notLeased.contains(inode.value()) ? null : stamp;
  }

  /** Pairs the attributes of an inode in this response with their lease stamp. */
  public FetchedAttributes fetched(Inode inode) {
    Attributes attributes = Attributes.of(inode);
    return new FetchedAttributes(attributes, leased(attributes.id()));
  }
}
