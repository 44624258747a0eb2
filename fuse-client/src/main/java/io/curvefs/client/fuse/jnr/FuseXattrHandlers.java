package io.curvefs.client.fuse.jnr;

import com.google.protobuf.ByteString;
import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.vfs.XattrHandler;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetXattr;
import io.curvefs.runtime.libc.NativeMemory;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

/** Maps FUSE extended attribute requests to VFS calls. Thread-safe. */
final class FuseXattrHandlers {
  /** XATTR_CREATE and XATTR_REPLACE, setxattr(2). */
  private static final int XATTR_CREATE = 1;

  private static final int XATTR_REPLACE = 2;

  /** The largest value that Linux passes to a program. */
  private static final int XATTR_SIZE_MAX = 64 << 10;

  private static final ByteString ACLS = ByteString.copyFromUtf8("system.posix_acl_");

  private final XattrHandler xattrs;
  private final FuseReplies replies;
  private final FuseRequestRunner requests;
  private final MappedPageSync pageSync;
  private final boolean acls;

  /**
   * Creates the request handlers.
   *
   * @param acls whether the kernel enforces ACLs; if not, ACL attributes are hidden and cannot be
   *     set
   */
  FuseXattrHandlers(
      XattrHandler xattrs,
      FuseReplies replies,
      FuseRequestRunner requests,
      MappedPageSync pageSync,
      boolean acls) {
    this.pageSync = pageSync;
    this.acls = acls;
    this.xattrs = xattrs;
    this.replies = replies;
    this.requests = requests;
  }

  void install(FuseCallbackTable callbacks) {
    callbacks.set(FuseOperation.SETXATTR, this::setxattr);
    callbacks.set(FuseOperation.GETXATTR, this::getxattr);
    callbacks.set(FuseOperation.LISTXATTR, this::listxattr);
    callbacks.set(FuseOperation.REMOVEXATTR, this::removexattr);
  }

  /**
   * Sets an attribute. A warmup requested through an attribute can fail with its own ENOENT, which
   * does not indicate a stale inode.
   */
  private void setxattr(
      long request, long inode, long nameAddress, long value, long size, long flags)
      throws IOException {
    ByteString bytes =
        size == 0 ? ByteString.EMPTY : ByteString.copyFrom(NativeMemory.buffer(value, (int) size));
    xattrs.set(
        replies.credentials(request),
        SetXattr.newBuilder()
            .setInode(requests.inode(inode).value())
            .setName(name(nameAddress))
            .setValue(bytes)
            .setMustBeNew((flags & XATTR_CREATE) != 0)
            .setMustExist((flags & XATTR_REPLACE) != 0));
    replies.done(request);
  }

  /**
   * Programs such as getfattr query the size, and then read that many bytes once. A generated value
   * may grow in between, so its size is reported as the largest possible.
   */
  private void getxattr(long request, long node, long nameAddress, long size) throws IOException {
    InodeId inode = requests.inode(node);
    ByteString name = name(nameAddress);
    ByteString value = xattrs.get(replies.credentials(request), inode, name);
    if (size == 0 && xattrs.isGenerated(inode, name)) {
      replies.xattrBytes(request, XATTR_SIZE_MAX);
    } else {
      replyXattr(request, size, List.of(value));
    }
  }

  private void listxattr(long request, long inode, long size) throws IOException {
    ByteString nul = ByteString.copyFrom(new byte[1]);
    replyXattr(
        request,
        size,
        xattrs.list(replies.credentials(request), requests.inode(inode)).stream()
            .filter(this::isServed)
            .map(name -> name.concat(nul))
            .toList());
  }

  /**
   * Replies as getxattr(2) does: with the required size if {@code size} is 0, and with ERANGE if
   * the value does not fit.
   */
  private void replyXattr(long request, long size, List<ByteString> parts)
      throws ErrorCodeException {
    int bytes = parts.stream().mapToInt(ByteString::size).sum();
    if (size == 0) {
      replies.xattrBytes(request, bytes);
      return;
    }
    if (bytes > size || bytes > FuseReplies.DATA_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.ERANGE);
    }
    ByteBuffer data = replies.dataBuffer();
    parts.forEach(part -> part.copyTo(data));
    replies.data(request);
  }

  private void removexattr(long request, long inode, long nameAddress) throws IOException {
    // Linux removes a file's capabilities before any truncation, even one that only resets its
    // length.
    if (pageSync.openedBy(replies, request) == null) {
      xattrs.remove(replies.credentials(request), requests.inode(inode), name(nameAddress));
    }
    replies.done(request);
  }

  private boolean isServed(ByteString name) {
    return acls || !name.startsWith(ACLS);
  }

  private ByteString name(long address) throws ErrorCodeException {
    ByteString name = FuseRequestRunner.name(address);
    if (!isServed(name)) {
      throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
    return name;
  }
}
