package io.curvefs.metaserver.service;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.InodeVersionReader;
import io.curvefs.metaserver.session.InodeLeaseTable;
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
final class ReadLeaseGranter {
  private ReadLeaseGranter() {}

  /**
   * Leases the inodes in a response and marks those that are not leased.
   *
   * @param readTimestamp the timestamp taken from the lease table before any row or row lock was
   *     read
   */
  static ReadReply lease(
      InodeLeaseTable leases, ReadRequest request, long readTimestamp, ReadReply reply) {
    if (request.getLease() == 0) {
      return reply;
    }
    List<InodeId> leasable = new ArrayList<>();
    // Never leased: an unlinked file is removed without a recall once it is closed, and a file with
    // a pending mark must not be opened from a cache.
    List<InodeId> excluded = new ArrayList<>();
    if (request.hasLookup()) {
      leasable.add(new InodeId(request.getLookup().getParent()));
    }
    reply.getInodesList().forEach(inode -> classify(inode, leasable, excluded));
    for (DirectoryEntry entry : reply.getEntriesList()) {
      if (!entry.getInode().isEmpty()) {
        (InodeVersionReader.isLeasable(entry.getInode()) ? leasable : excluded)
            .add(new InodeId(entry.getDentry().getChild()));
      }
    }
    for (FileChunks file : reply.getFilesList()) {
      classify(file.getInode(), leasable, excluded);
    }
    int fileSystem = request.getTarget().getFileSystem();
    List<InodeId> notLeased = leases.lease(request.getLease(), readTimestamp, fileSystem, leasable);
    if (notLeased.size() == leasable.size()) {
      return reply;
    }
    ReadReply.Builder leased = reply.toBuilder().setLease(request.getLease());
    notLeased.forEach(inode -> leased.addNotLeased(inode.value()));
    excluded.forEach(inode -> leased.addNotLeased(inode.value()));
    return leased.build();
  }

  /**
   * Returns whether a listing's directory is leased now. The response still needs {@link #lease}.
   */
  static boolean tryLeaseDirectory(InodeLeaseTable leases, ReadRequest request) {
    List<InodeId> directory = List.of(new InodeId(request.getListDirectory().getInode()));
    int fileSystem = request.getTarget().getFileSystem();
    return request.getLease() != 0
        && leases
            .lease(request.getLease(), leases.readTimestamp(), fileSystem, directory)
            .isEmpty();
  }

  private static void classify(Inode inode, List<InodeId> leasable, List<InodeId> excluded) {
    (inode.getNlink() > 0 && inode.getPendingCount() == 0 ? leasable : excluded)
        .add(new InodeId(inode.getId()));
  }
}
