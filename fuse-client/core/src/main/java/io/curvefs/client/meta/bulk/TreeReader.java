package io.curvefs.client.meta.bulk;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.ReadReply;
import java.util.Collection;
import java.util.List;

/** Reads a tree in batches, without leases or caches. Thread-safe; every call can be repeated. */
public interface TreeReader {
  /**
   * Lists the entries after a name, without their inodes.
   *
   * @throws ErrorCodeException ENOENT if the directory does not exist
   */
  ReadReply names(InodeId directory, ByteString after, int max) throws ErrorCodeException;

  /** Iterates over all pages of {@link #names}. */
  default DirectoryPager namePages(InodeId directory, int pageEntriesMax) {
    return new DirectoryPager(after -> names(directory, after, pageEntriesMax));
  }

  /** Reads the inodes that exist with their chunks, in no particular order. */
  List<InodeContents> contents(Collection<InodeId> ids, boolean xattrs) throws ErrorCodeException;

  List<ByteString> xattrNames(InodeId inode) throws ErrorCodeException;

  ByteString xattr(InodeId inode, ByteString name) throws ErrorCodeException;
}
