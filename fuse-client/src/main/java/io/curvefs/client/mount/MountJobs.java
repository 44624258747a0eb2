package io.curvefs.client.mount;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.MountProtocol;
import io.curvefs.client.control.TreeProtocol;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.paths.DirectoryPathResolver;
import io.curvefs.client.tree.control.TreeJobDescription;
import io.curvefs.client.tree.control.TreeJobs;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.client.warmup.WarmupXattrs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.MountJob;
import io.curvefs.proto.MountJobPage;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Receives the requests for all kinds of jobs. Serves {@code curvefs job} itself: lists tree jobs
 * and warmups, and cancels tree jobs. A user reaches only their own jobs. Root and the user who
 * mounted reach all, but only through the mount's root, which a container with a bind mount of a
 * subdirectory lacks. Thread-safe.
 */
record MountJobs(
    NamespaceClient namespace,
    InodeId root,
    MountControlAuthorizer authorizer,
    TreeJobs trees,
    MountWarmupController warmups)
    implements ControlXattrs {

  /** With one more job, a page still fits in the 64 KiB of an extended attribute. */
  private static final int PAGE_BYTES = 32 << 10;

  private static final int PATH_BYTES_MAX = 4096;
  private static final ByteString SLASH = ByteString.copyFromUtf8("/");

  @Override
  public boolean set(CallerCredentials caller, InodeId inode, String name, ByteString value)
      throws IOException {
    return handlerOf(name).set(caller, inode, name, value);
  }

  private ControlXattrs handlerOf(String name) {
    return name.startsWith(WarmupXattrs.PREFIX) || name.startsWith(TreeProtocol.WARMUPS)
        ? warmups
        : trees;
  }

  @Override
  public @Nullable ByteString get(CallerCredentials caller, InodeId inode, String name)
      throws IOException {
    boolean reachesAll = inode.equals(root) && authorizer.isAdmin(caller);
    IntPredicate users = uid -> reachesAll || uid == caller.uid();
    if (name.startsWith(MountProtocol.CANCEL_JOB)) {
      if (!trees.cancel(name.substring(MountProtocol.CANCEL_JOB.length()), users, caller.uid())) {
        throw new ErrorCodeException(ErrorCode.ENOENT);
      }
      return ByteString.EMPTY;
    }
    if (!name.startsWith(MountProtocol.LIST_JOBS)) {
      return handlerOf(name).get(caller, inode, name);
    }
    List<MountJob> jobs = treeJobs(inode, users);
    warmups.list(caller, inode).stream().filter(job -> users.test(job.getUid())).forEach(jobs::add);
    return page(jobs, name.substring(MountProtocol.LIST_JOBS.length())).toByteString();
  }

  /** Reveals no path outside the directory that was asked. */
  private List<MountJob> treeJobs(InodeId asked, IntPredicate users) throws ErrorCodeException {
    DirectoryPathResolver paths = new DirectoryPathResolver(namespace);
    List<MountJob> jobs = new ArrayList<>();
    for (TreeJobDescription job : trees.list(users)) {
      ByteString top = pathOf(paths, asked);
      ByteString path = pathOf(paths, job.directory());
      if (top != null && path != null && path.startsWith(top)) {
        ByteString below = path.substring(top.size() - 1).concat(job.name());
        jobs.add(
            job.job().toBuilder()
                .setPath(below.substring(0, Math.min(below.size(), PATH_BYTES_MAX)))
                .build());
      } else if (asked.equals(root)) {
        jobs.add(job.job());
      }
    }
    return jobs;
  }

  /** Returns a directory's path with a trailing slash; null for a file or a removed directory. */
  private @Nullable ByteString pathOf(DirectoryPathResolver paths, InodeId inode)
      throws ErrorCodeException {
    try {
      ByteString path = namespace.attributes(inode).isDirectory() ? paths.of(inode) : null;
      return path == null ? null : path.concat(SLASH);
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT && e.errorCode() != ErrorCode.ESTALE) {
        throw e;
      }
      return null;
    }
  }

  static MountJobPage page(List<MountJob> jobs, String after) {
    MountJobPage.Builder page = MountJobPage.newBuilder();
    int bytes = 0;
    for (MountJob job : jobs.stream().sorted(Comparator.comparing(MountJob::getId)).toList()) {
      if (job.getId().compareTo(after) > 0) {
        if (bytes > PAGE_BYTES) {
          return page.setMore(true).build();
        }
        page.addJobs(job);
        bytes += job.getSerializedSize();
      }
    }
    return page.build();
  }
}
