package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/**
 * A path encountered by a warmup job, as stored on disk between the job's passes and for result
 * queries.
 *
 * @param path the path in the format of {@code WarmupPathListReader}
 * @param after for {@link Kind#UNLISTED}, the name after which the listing failed
 * @param reason why the path was not cached; empty if there is no known problem
 * @param inode the inode id, or 0 if unknown
 * @param length for {@link Kind#FILE}, the length in bytes
 */
record WarmupEntry(
    Kind kind, ByteString path, ByteString after, String reason, long inode, long length) {
  /** The type or outcome of the path. */
  enum Kind {
    FILE(1),
    DIRECTORY(2),
    /** The remainder of a directory whose listing failed. */
    UNLISTED(3),
    /** The path does not exist or could not be resolved. */
    MISSING(4),
    /** The path is not in the mount. */
    OUTSIDE(5),
    /** Intentionally not cached. */
    SKIPPED(6);

    private final int code;

    Kind(int code) {
      this.code = code;
    }

    /** Returns the code stored on disk. */
    int code() {
      return code;
    }

    static @Nullable Kind of(int code) {
      for (Kind kind : values()) {
        if (kind.code == code) {
          return kind;
        }
      }
      return null;
    }
  }

  static WarmupEntry of(Kind kind, ByteString path, String reason) {
    return new WarmupEntry(kind, path, ByteString.EMPTY, reason, 0, 0);
  }

  /** Creates an entry for an existing file or directory. */
  static WarmupEntry found(Kind kind, ByteString path, InodeId inode, long length) {
    return new WarmupEntry(kind, path, ByteString.EMPTY, "", inode.value(), length);
  }
}
