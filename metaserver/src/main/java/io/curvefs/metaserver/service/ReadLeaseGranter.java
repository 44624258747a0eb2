package io.curvefs.metaserver.service;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.state.ProtobufFieldReader;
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
    // never leased: they are removed without a recall once they are closed
    List<InodeId> unlinked = new ArrayList<>();
    if (request.hasLookup()) {
      leasable.add(new InodeId(request.getLookup().getParent()));
    }
    reply.getInodesList().forEach(inode -> classify(inode, leasable, unlinked));
    for (DirectoryEntry entry : reply.getEntriesList()) {
      if (!entry.getInode().isEmpty()) {
        boolean isNamed = ProtobufFieldReader.of(entry.getInode(), Inode.NLINK_FIELD_NUMBER) > 0;
        (isNamed ? leasable : unlinked).add(new InodeId(entry.getDentry().getChild()));
      }
    }
    for (FileChunks file : reply.getFilesList()) {
      classify(file.getInode(), leasable, unlinked);
    }
    int fileSystem = request.getTarget().getFileSystem();
    List<InodeId> notLeased = leases.lease(request.getLease(), readTimestamp, fileSystem, leasable);
    if (notLeased.size() == leasable.size()) {
      return reply;
    }
    ReadReply.Builder leased = reply.toBuilder().setLease(request.getLease());
    notLeased.forEach(inode -> leased.addNotLeased(inode.value()));
    unlinked.forEach(inode -> leased.addNotLeased(inode.value()));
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

  private static void classify(Inode inode, List<InodeId> leasable, List<InodeId> unlinked) {
    (inode.getNlink() > 0 ? leasable : unlinked).add(new InodeId(inode.getId()));
  }
}
