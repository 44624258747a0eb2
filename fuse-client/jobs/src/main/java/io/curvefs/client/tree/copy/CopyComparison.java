package io.curvefs.client.tree.copy;

import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Xattr;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Compares an entry with an existing file of the same size and modification time. Used by one
 * thread at a time.
 */
final class CopyComparison implements Closeable {
  private final CopyContext copy;
  private final Attributes existing;
  private final Inode wanted;
  private final List<Xattr> xattrs;
  private @Nullable Long handle;

  /**
   * Prepares a comparison.
   *
   * @param existing a file that the caller may read
   * @param wanted has the permissions that the file gets if it stays
   */
  CopyComparison(CopyContext copy, Attributes existing, Inode wanted, List<Xattr> xattrs) {
    this.copy = copy;
    this.existing = existing;
    this.wanted = wanted;
    this.xattrs = xattrs;
  }

  /** Whether the file has this data. One that cannot be read differs, so that it is repaired. */
  boolean matches(long offset, ByteBuffer data) {
    try {
      return read(offset, data.remaining()).equals(data);
    } catch (IOException e) {
      return false;
    }
  }

  ByteBuffer read(long offset, int length) throws IOException {
    if (handle == null) {
      handle = copy.vfs.handles().openInternal(existing.id());
    }
    byte[] data = new byte[length];
    if (copy.vfs.reads().read(handle, offset, ByteBuffer.wrap(data)) < length) {
      throw new ErrorCodeException(ErrorCode.EBUSY, "the destination changed during the copy");
    }
    return ByteBuffer.wrap(data);
  }

  /** Keeps the file. Returns false if another entry has kept it, through a hard link. */
  boolean keep() throws IOException {
    if (!copy.markCopied(existing.id())) {
      return false;
    }
    copy.keep(existing, wanted, xattrs);
    return true;
  }

  @Override
  public void close() throws IOException {
    if (handle != null) {
      copy.vfs.handles().release(handle);
    }
  }
}
