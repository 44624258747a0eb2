package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.JobCaller;
import io.curvefs.client.job.MountPoints;
import io.curvefs.client.job.MountPoints.Access;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Resolves paths within the mount. Paths are byte strings and start with '/', the mount's root.
 * Applies the permissions of a job's user. Thread-safe.
 */
final class WarmupPathResolver {
  /** Maximum number of symbolic links followed for one path. */
  static final int LINKS_MAX = 4;

  static final ByteString ROOT = ByteString.copyFromUtf8("/");
  private static final ByteString DOT = ByteString.copyFromUtf8(".");
  private static final ByteString DOT_DOT = ByteString.copyFromUtf8("..");

  private final WarmupNamespace tree;
  private final ByteString mountPoint;

  /** The directory that replaces the root, if any. */
  private final @Nullable InodeId top;

  private final JobCaller user;
  private final boolean usesUnreadableFiles;

  /** The path cannot be resolved within the mount; this is not a transient error. */
  static final class UnresolvablePathException extends IOException {
    private static final long serialVersionUID = 1;

    UnresolvablePathException(String message) {
      super(message);
    }
  }

  /**
   * @param mountPoint the prefix of absolute symbolic links that point into the mount
   */
  WarmupPathResolver(WarmupNamespace tree, ByteString mountPoint) {
    this(tree, mountPoint, null, WarmupOwner.ROOT);
  }

  private WarmupPathResolver(
      WarmupNamespace tree, ByteString mountPoint, @Nullable InodeId top, WarmupOwner owner) {
    this.tree = tree;
    this.mountPoint = mountPoint;
    this.top = top;
    this.user = owner.credentials();
    this.usesUnreadableFiles = owner.usesUnreadableFiles();
  }

  /** Returns a resolver for a user, which is confined to the subtree if there is one. */
  WarmupPathResolver forJob(WarmupOwner owner, @Nullable WarmupSubtree subtree) {
    return subtree == null
        ? new WarmupPathResolver(tree, mountPoint, null, owner)
        : new WarmupPathResolver(
            tree,
            ByteString.copyFromUtf8(subtree.mountPoint()),
            new InodeId(subtree.inode()),
            owner);
  }

  /** Whether the job may walk a directory or process a file that it has reached. */
  boolean mayUse(Attributes inode) {
    return inode.isDirectory()
        ? user.may(inode, JobCaller.READ | JobCaller.SEARCH)
        : usesUnreadableFiles || !inode.isRegular() || user.may(inode, JobCaller.READ);
  }

  /** Whether another mount hides an entry from the user. */
  boolean isCovered(InodeId directory, ByteString name) {
    return user.mountPoints().denies(directory, name, Access.READ);
  }

  /** Checks that the user may look up names in an inode. */
  void requireSearchable(Attributes directory) throws ErrorCodeException {
    if (!directory.isDirectory()) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    if (!user.may(directory, JobCaller.SEARCH)) {
      throw new ErrorCodeException(ErrorCode.EACCES, WarmupFailureReasons.DENIED);
    }
  }

  static ByteString join(ByteString directory, ByteString name) {
    return directory.equals(ROOT) ? ROOT.concat(name) : directory.concat(ROOT).concat(name);
  }

  /**
   * Resolves a path, following at most {@link #LINKS_MAX} symbolic links.
   *
   * @throws UnresolvablePathException if there are more links, or one leads out of the mount
   * @throws ErrorCodeException ENOENT, ENOTDIR or EACCES; other errors if a lookup failed
   */
  Attributes resolve(ByteString path) throws IOException {
    Deque<Attributes> ancestors =
        new ArrayDeque<>(List.of(top == null ? tree.root() : tree.attributes(top)));
    Deque<ByteString> left = new ArrayDeque<>(FileNameCodec.names(path));
    int links = 0;
    while (!left.isEmpty()) {
      ByteString name = left.pop();
      if (name.equals(DOT)) {
        continue;
      }
      Attributes directory = ancestors.getFirst();
      requireSearchable(directory);
      if (name.equals(DOT_DOT)) {
        if (ancestors.size() == 1) {
          throw new UnresolvablePathException("leads out of the mount");
        }
        ancestors.pop();
        continue;
      }
      if (isCovered(directory.id(), name)) {
        throw new UnresolvablePathException(MountPoints.REASON);
      }
      Attributes child = tree.child(directory.id(), name);
      if (child.type() != FileType.SYMLINK) {
        ancestors.push(child);
        continue;
      }
      if (++links > LINKS_MAX) {
        throw new UnresolvablePathException(
            "more than " + LINKS_MAX + " symbolic links on its way");
      }
      List<ByteString> target = FileNameCodec.names(child.symlinkTarget());
      if (child.symlinkTarget().startsWith(ROOT)) {
        target = FileNameCodec.names(inside(child.symlinkTarget()));
        while (ancestors.size() > 1) {
          ancestors.pop();
        }
      }
      for (int i = target.size() - 1; i >= 0; i--) {
        left.push(target.get(i));
      }
    }
    return ancestors.getFirst();
  }

  private ByteString inside(ByteString target) throws UnresolvablePathException {
    boolean inside =
        target.startsWith(mountPoint)
            && (target.size() == mountPoint.size() || target.byteAt(mountPoint.size()) == '/');
    if (!inside) {
      throw new UnresolvablePathException("a symbolic link that leads out of the mount");
    }
    return target.substring(mountPoint.size());
  }
}
