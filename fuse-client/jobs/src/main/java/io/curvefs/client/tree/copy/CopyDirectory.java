package io.curvefs.client.tree.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A directory that a copy or an import is filling. {@link #times} and {@link #wasEmpty} belong to
 * the job's own thread; the rest is thread-safe.
 */
public final class CopyDirectory {
  /** How long a change of the directory's permissions may go unnoticed. */
  private static final long ATTRIBUTES_NANOS = TimeUnit.SECONDS.toNanos(1);

  public final InodeId id;

  /** Whether the job has just created it. */
  public final boolean isNew;

  /** The names that are being created. Each future completes normally, even if that fails. */
  final Map<ByteString, CompletableFuture<Void>> inFlight = new ConcurrentHashMap<>();

  /** The times to set once it is filled, if any. */
  @Nullable Inode times;

  volatile boolean isModified;

  private @Nullable Boolean wasEmpty;
  private final ByteString path;
  private final NamespaceClient namespace;
  private volatile Attributes attributes;
  private volatile long fetchedAt = System.nanoTime();

  public CopyDirectory(
      NamespaceClient namespace, ByteString path, Attributes attributes, boolean isNew) {
    this.namespace = namespace;
    this.id = attributes.id();
    this.path = path;
    this.attributes = attributes;
    this.isNew = isNew;
  }

  public static void requireDirectory(ByteString path, Attributes existing)
      throws ErrorCodeException {
    if (!existing.isDirectory()) {
      throw new ErrorCodeException(
          ErrorCode.ENOTDIR,
          "'%s' in the destination is %s: make it a directory and run the command again"
              .formatted(
                  FileNameCodec.of(path),
                  existing.type() == FileType.SYMLINK
                      ? "a symbolic link, which is not followed"
                      : "not a directory"));
    }
  }

  /** Whether it had no entries at the first call, so that names need not be looked up. */
  boolean wasEmpty() throws ErrorCodeException {
    if (wasEmpty == null) {
      wasEmpty = isNew || namespace.batches().list(id, ByteString.EMPTY, 1).getEntriesCount() == 0;
    }
    return wasEmpty;
  }

  /** The path below the destination. */
  ByteString path() {
    return path;
  }

  ByteString pathOf(ByteString name) {
    return FileNameCodec.join(path, name);
  }

  public Attributes attributes() throws ErrorCodeException {
    if (System.nanoTime() - fetchedAt > ATTRIBUTES_NANOS) {
      refresh();
    }
    return attributes;
  }

  void refresh() throws ErrorCodeException {
    attributes = namespace.attributes(id);
    fetchedAt = System.nanoTime();
  }
}
