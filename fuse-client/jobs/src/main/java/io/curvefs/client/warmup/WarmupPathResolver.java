package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.control.warmup.HostEntry;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupSubtree;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Resolves paths as the kernel does for a job's user. Paths are byte strings and start with '/',
 * the mount's root. A symbolic link may leave the mount and return to it; see {@link HostLookups}.
 * A job's resolver is used only by its thread.
 */
final class WarmupPathResolver {

  static final ByteString ROOT = ByteString.copyFromUtf8("/");
  private static final ByteString DOT = ByteString.copyFromUtf8(".");
  private static final ByteString DOT_DOT = ByteString.copyFromUtf8("..");

  private final WarmupNamespace tree;
  private final ByteString mountPoint;

  /** The directories above the mount point, innermost first. */
  private final Deque<Step> aboveMount = new ArrayDeque<>();

  private final @Nullable HostLookups host;

  /** The directory that replaces the root, if any. */
  private final @Nullable InodeId top;

  private final JobCaller user;
  private final boolean usesUnreadableFiles;

  /** A place that a resolution has reached: an inode of the mount, or else a path outside it. */
  private record Step(@Nullable Attributes inode, ByteString hostPath) {
    static Step inside(Attributes inode) {
      return new Step(inode, ByteString.EMPTY);
    }

    static Step outside(ByteString hostPath) {
      return new Step(null, hostPath);
    }
  }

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
    this(tree, mountPoint, null, WarmupOwner.ROOT, null);
  }

  private WarmupPathResolver(
      WarmupNamespace tree,
      ByteString mountPoint,
      @Nullable InodeId top,
      WarmupOwner owner,
      @Nullable HostLookups host) {
    this.tree = tree;
    ByteString path = ROOT;
    for (ByteString name : FileNameCodec.names(mountPoint)) {
      aboveMount.push(Step.outside(path));
      path = join(path, name);
    }
    this.mountPoint = path;
    this.host = host;
    this.top = top;
    this.user = owner.credentials();
    this.usesUnreadableFiles = owner.usesUnreadableFiles();
  }

  /** Returns a resolver for a job, which is confined to the request's subtree if there is one. */
  WarmupPathResolver forJob(WarmupOwner owner, WarmupJobRequest request, HostLookups lookups) {
    WarmupSubtree subtree = request.subtree();
    String point =
        request.mountPoint() == null && subtree != null
            ? subtree.mountPoint()
            : request.mountPoint();
    return new WarmupPathResolver(
        tree,
        point == null ? mountPoint : ByteString.copyFromUtf8(point),
        subtree == null ? null : new InodeId(subtree.inode()),
        owner,
        lookups);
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
   * Resolves a path, following at most {@link LocalFiles#LINKS_MAX} symbolic links.
   *
   * @throws UnresolvablePathException if there are more links, or the path ends outside the mount
   * @throws ErrorCodeException ENOENT, ENOTDIR or EACCES; other errors if a lookup failed
   */
  Attributes resolve(ByteString path) throws IOException {
    Deque<Step> steps = new ArrayDeque<>(aboveMount);
    steps.push(Step.inside(enter(ROOT)));
    Deque<ByteString> left = new ArrayDeque<>(FileNameCodec.names(path));
    int links = 0;
    while (!left.isEmpty()) {
      ByteString name = left.pop();
      ByteString link = advance(steps, name, left.isEmpty());
      if (link == null) {
        continue;
      }
      if (++links > LocalFiles.LINKS_MAX) {
        throw new UnresolvablePathException("too many levels of symbolic links");
      }
      while (link.startsWith(ROOT) && steps.size() > 1) {
        steps.pop();
      }
      List<ByteString> target = FileNameCodec.names(link);
      for (int i = target.size() - 1; i >= 0; i--) {
        left.push(target.get(i));
      }
    }
    Attributes found = steps.getFirst().inode;
    if (found == null) {
      throw new UnresolvablePathException(WarmupFailureReasons.OUTSIDE);
    }
    return found;
  }

  /** Moves by one name and returns null, or returns the target if the name is a symbolic link. */
  private @Nullable ByteString advance(Deque<Step> steps, ByteString name, boolean isLast)
      throws IOException {
    Attributes directory = steps.getFirst().inode;
    if (name.equals(DOT) || name.equals(DOT_DOT)) {
      if (directory != null) {
        requireSearchable(directory);
      }
      if (name.equals(DOT_DOT) && steps.size() > 1) {
        steps.pop();
      }
    } else if (directory != null) {
      Attributes child = child(directory, name);
      if (child.type() == FileType.SYMLINK) {
        return child.symlinkTarget();
      }
      steps.push(Step.inside(child));
    } else {
      HostEntry entry = hostEntry(join(steps.getFirst().hostPath, name), isLast);
      switch (entry.kind()) {
        case LINK -> {
          return entry.target();
        }
        case DIRECTORY -> steps.push(Step.outside(entry.path()));
        case MOUNT -> steps.push(Step.inside(enter(entry.target())));
        case OTHER -> throw new UnresolvablePathException(WarmupFailureReasons.OUTSIDE);
      }
    }
    return null;
  }

  private HostEntry hostEntry(ByteString path, boolean isLast) throws IOException {
    if (path.equals(mountPoint)) {
      return new HostEntry(path, HostEntry.Kind.MOUNT, ROOT);
    }
    if (mountPoint.startsWith(path.concat(ROOT))) {
      return new HostEntry(path, HostEntry.Kind.DIRECTORY, ByteString.EMPTY);
    }
    if (host == null) {
      throw new UnresolvablePathException(WarmupFailureReasons.OUTSIDE);
    }
    return host.lookUp(path, isLast);
  }

  /** Descends from the job's root to the root of a bind mount, with the user's permissions. */
  private Attributes enter(ByteString path) throws IOException {
    Attributes at = top == null ? tree.root() : tree.attributes(top);
    for (ByteString name : FileNameCodec.names(path)) {
      if (name.equals(DOT_DOT)) {
        throw new UnresolvablePathException(WarmupFailureReasons.OUTSIDE);
      }
      at = child(at, name);
    }
    return at;
  }

  private Attributes child(Attributes directory, ByteString name) throws IOException {
    requireSearchable(directory);
    if (isCovered(directory.id(), name)) {
      throw new UnresolvablePathException(MountPoints.REASON);
    }
    return tree.child(directory.id(), name);
  }
}
