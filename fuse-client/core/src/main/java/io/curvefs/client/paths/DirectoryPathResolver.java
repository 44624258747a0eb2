package io.curvefs.client.paths;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.cache.ListingState;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Converts between directories and their paths. An inode records its parent but not its name, so
 * each ancestor is listed, once. Not thread-safe.
 */
public final class DirectoryPathResolver {
  private static final ByteString SLASH = ByteString.copyFromUtf8("/");

  private final NamespaceClient namespace;

  /** The subdirectory names of each directory listed so far. */
  private final Map<InodeId, Map<InodeId, ByteString>> names = new HashMap<>();

  public DirectoryPathResolver(NamespaceClient namespace) {
    this.namespace = namespace;
  }

  /**
   * Resolves a path from the root to a directory, without following symbolic links.
   *
   * @throws ErrorCodeException ENOENT or ENOTDIR
   */
  public InodeId find(ByteString path) throws ErrorCodeException {
    InodeId at = InodeId.ROOT;
    for (ByteString name : FileNameCodec.names(path)) {
      at = namespace.child(at, name);
    }
    if (!namespace.attributes(at).isDirectory()) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    return at;
  }

  /** Returns a directory's path: empty for the root, null if the directory does not exist. */
  public @Nullable ByteString of(InodeId directory) throws ErrorCodeException {
    if (directory.equals(InodeId.ROOT)) {
      return ByteString.EMPTY;
    }
    Attributes attributes;
    try {
      attributes = namespace.attributes(directory);
    } catch (ErrorCodeException e) {
      if (e.errorCode() == ErrorCode.ENOENT) {
        return null;
      }
      throw e;
    }
    InodeId parent = new InodeId(attributes.parent());
    ByteString above = attributes.nlink() == 0 ? null : of(parent);
    ByteString name = above == null ? null : subdirectories(parent).get(directory);
    return above == null || name == null ? null : above.concat(SLASH).concat(name);
  }

  private Map<InodeId, ByteString> subdirectories(InodeId directory) throws ErrorCodeException {
    Map<InodeId, ByteString> known = names.get(directory);
    if (known != null) {
      return known;
    }
    Map<InodeId, ByteString> found = new HashMap<>();
    ListingState listing = namespace.beginListing();
    ByteString after = ByteString.EMPTY;
    while (after != null) {
      DirectoryPage page = namespace.list(directory, after, listing);
      for (DirectoryEntry entry : page.entries()) {
        if (entry.getDentry().getType() == FileType.DIRECTORY) {
          found.put(new InodeId(entry.getDentry().getChild()), entry.getName());
        }
      }
      after = page.resumeAfter();
    }
    names.put(directory, found);
    return found;
  }
}
