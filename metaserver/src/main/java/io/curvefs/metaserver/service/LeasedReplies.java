package io.curvefs.metaserver.service;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.partition.StoredNumber;
import io.curvefs.metaserver.session.LeaseTable;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import java.util.ArrayList;
import java.util.List;

/**
 * Grants leases on the inodes in a read response, so that the session may serve them from its
 * cache.
 */
final class LeasedReplies {
  private LeasedReplies() {}

  /**
   * Leases the inodes in a response and marks those that are not leased.
   *
   * @param reading the timestamp taken from the lease table before any row or row lock was read
   */
  static ReadReply lease(LeaseTable leases, ReadRequest request, long reading, ReadReply reply) {
    if (request.getLease() == 0) {
      return reply;
    }
    List<InodeId> told = new ArrayList<>();
    // never leased: they are removed without a recall once they are closed
    List<InodeId> nameless = new ArrayList<>();
    if (request.hasLookup()) {
      told.add(new InodeId(request.getLookup().getParent()));
    }
    reply.getInodesList().forEach(inode -> tell(inode, told, nameless));
    for (DirectoryEntry entry : reply.getEntriesList()) {
      if (!entry.getInode().isEmpty()) {
        boolean isNamed = StoredNumber.of(entry.getInode(), Inode.NLINK_FIELD_NUMBER) > 0;
        (isNamed ? told : nameless).add(new InodeId(entry.getDentry().getChild()));
      }
    }
    for (FileChunks file : reply.getFilesList()) {
      tell(file.getInode(), told, nameless);
    }
    int fileSystem = request.getTarget().getFileSystem();
    List<InodeId> refused = leases.lease(request.getLease(), reading, fileSystem, told);
    if (refused.size() == told.size()) {
      return reply;
    }
    ReadReply.Builder leased = reply.toBuilder().setLease(request.getLease());
    refused.forEach(inode -> leased.addNotLeased(inode.value()));
    nameless.forEach(inode -> leased.addNotLeased(inode.value()));
    return leased.build();
  }

  private static void tell(Inode inode, List<InodeId> told, List<InodeId> nameless) {
    (inode.getNlink() > 0 ? told : nameless).add(new InodeId(inode.getId()));
  }
}
