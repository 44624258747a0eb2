package io.curvefs.client.paths;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Caches the paths of directories. Verifying a known path takes lookups, while finding one lists
 * all ancestors. Thread-safe.
 */
public final class DirectoryPathCache {
  private static final int ENTRIES_MAX = 1024;

  private final NamespaceClient namespace;
  private final Map<InodeId, ByteString> known = new ConcurrentHashMap<>();

  public DirectoryPathCache(NamespaceClient namespace) {
    this.namespace = namespace;
  }

  /** Like {@link DirectoryPathResolver#of}. */
  public @Nullable ByteString of(InodeId directory) throws ErrorCodeException {
    DirectoryPathResolver resolver = new DirectoryPathResolver(namespace);
    ByteString path = known.get(directory);
    try {
      if (path != null && resolver.find(path).equals(directory)) {
        return path;
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT && e.errorCode() != ErrorCode.ENOTDIR) {
        throw e;
      }
    }
    path = resolver.of(directory);
    if (known.size() >= ENTRIES_MAX) {
      known.clear();
    }
    if (path != null) {
      known.put(directory, path);
    }
    return path;
  }
}
