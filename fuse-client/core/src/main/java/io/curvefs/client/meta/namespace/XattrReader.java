package io.curvefs.client.meta.namespace;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.cache.InodeCache;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.InodeRanges;
import io.curvefs.proto.ReadReply;
import java.util.List;

/**
 * Reads stored extended attributes. Programs such as {@code cp -a} ask for those of every file, and
 * most files have none, so one response can answer for a whole range of inode numbers. Thread-safe.
 *
 * <p>Invariant: such a response is used only for an inode whose version was cached before the
 * request and is leased now. Setting an attribute changes that version.
 */
public final class XattrReader {
  private static final int RANGES_MAX = 4096;

  private final MetadataReader reads;
  private final InodeCache inodes;

  /** For each range that had no attributes, the cache's sequence number before that request. */
  private final Cache<Long, Long> bareRanges =
      Caffeine.newBuilder().maximumSize(RANGES_MAX).executor(Runnable::run).build();

  XattrReader(MetadataReader reads, InodeCache inodes) {
    this.reads = reads;
    this.inodes = inodes;
  }

  public List<ByteString> names(InodeId inode) throws ErrorCodeException {
    if (hasNone(inode)) {
      return List.of();
    }
    long requestSequence = inodes.currentSequence();
    ReadReply reply = reads.listXattrs(inode);
    if (reply.getRangeHasNoXattrs()) {
      bareRanges.put(rangeOf(inode), requestSequence);
    }
    return reply.getNamesList();
  }

  public ByteString value(InodeId inode, ByteString name) throws ErrorCodeException {
    if (hasNone(inode)) {
      throw new ErrorCodeException(ErrorCode.ENODATA);
    }
    return reads.xattr(inode, name);
  }

  private boolean hasNone(InodeId inode) {
    Long requestSequence = bareRanges.getIfPresent(rangeOf(inode));
    if (requestSequence == null) {
      return false;
    }
    Attributes leased = inodes.leasedAttributes(inode);
    return leased != null && leased.version() == inodes.versionBefore(inode, requestSequence);
  }

  private static long rangeOf(InodeId inode) {
    return inode.value() / InodeRanges.SIZE;
  }
}
