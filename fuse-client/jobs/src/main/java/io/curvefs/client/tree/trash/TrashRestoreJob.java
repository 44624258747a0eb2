package io.curvefs.client.tree.trash;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.trash.TrashEntry;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.client.trash.TrashRestorer;
import io.curvefs.client.trash.TrashScope;
import io.curvefs.client.trash.TrashTotals;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.TrashSelection;
import io.curvefs.proto.TreeProblem;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Restores what the caller deleted. Invariant: an entry is restored only if the caller could rename
 * it to its destination, were it still in its former directory. It keeps its owner, mode and ACL.
 *
 * @param mount null in a command with a token, which sees {@link TrashScope#ALL} and is subject to
 *     neither permissions nor quotas
 */
public record TrashRestoreJob(
    NamespaceClient namespace,
    MetaClient meta,
    @Nullable TreeServices mount,
    TrashSelection selection)
    implements TreeJob {
  /** The names of the job's counts; see {@link TrashTotals}. */
  public static final String FILES = "files";

  public static final String DIRECTORIES = "directories";
  public static final String BYTES = "bytes";

  /** If the entries came from several removals: when the last one began, in seconds since 1970. */
  public static final String LAST_REMOVAL = "last_removal";

  /** The number of entries that were deleted before {@link #LAST_REMOVAL}. */
  public static final String EARLIER = "earlier";

  public TrashRestoreJob(TreeServices mount, TrashSelection selection) {
    this(mount.namespace(), mount.meta(), mount, selection);
  }

  @Override
  public void run(TreeJobContext job) throws IOException {
    run(
        job,
        TrashListJob.finder(namespace, meta, job, selection, TrashScope.Claim.DELETED),
        (path, reason) ->
            job.report(TreeProblem.newBuilder().setPath(path).setErrno(reason.code()).build()));
  }

  /** Runs the job on what a finder sees, and reports the failed paths to a listener. */
  public void run(
      TreeJobContext job, TrashPathFinder finder, TrashRestorer.FailureListener onFailure)
      throws IOException {
    TrashRestorer restorer = restorer(job, finder, onFailure);
    restorer.run();
    restorer
        .lastRemoval()
        .ifPresent(
            last -> {
              job.count(LAST_REMOVAL, last.start().getEpochSecond());
              job.count(EARLIER, last.earlier());
            });
  }

  /** Returns a restorer with the permissions and quotas of a job's caller. */
  public TrashRestorer restorer(
      TreeJobContext job, TrashPathFinder finder, TrashRestorer.FailureListener onFailure) {
    TrashRestorer.Linker linker =
        new TrashRestorer.Linker() {
          @Override
          public void link(InodeId directory, List<TrashEntry> entries) throws ErrorCodeException {
            TrashRestoreJob.this.link(job, directory, entries);
          }

          @Override
          public InodeId recreate(InodeId parent, TrashEntry directory) throws ErrorCodeException {
            // The scope of a token includes every directory.
            return makeDirectory(Objects.requireNonNull(mount), job.caller(), parent, directory);
          }
        };
    return new TrashRestorer(finder, selection, linker, onFailure);
  }

  /** Makes a directory as the caller, which lets nobody in whom the former one kept out. */
  private static InodeId makeDirectory(
      TreeServices mount, JobCaller caller, InodeId parent, TrashEntry former)
      throws ErrorCodeException {
    Attributes above = mount.namespace().freshAttributes(parent);
    if (!caller.may(above, JobCaller.WRITE | JobCaller.SEARCH)) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    Inode old = former.inode();
    boolean keepsMode =
        old.getGid() == caller.groupIn(above)
            && old.getExtras().getAcl().isEmpty()
            && above.extras().getDefaultAcl().isEmpty();
    Create.Builder create =
        Create.newBuilder()
            .setParent(parent.value())
            .setName(former.name())
            .setType(FileType.DIRECTORY)
            .setMode(TreeServices.PRIVATE_DIRECTORY_MODE | (keepsMode ? old.getMode() & 01777 : 0))
            .setUid(caller.uid())
            .setGid(caller.groupIn(above));
    mount.quotas().chargeInode(create);
    InodeId made = mount.namespace().mutator().create(create).id();
    mount.invalidateKernelEntry(parent, former.name());
    mount.invalidateKernelAttributes(parent);
    return made;
  }

  /** Restores entries of one former directory without their contents, either all or none. */
  public void link(TreeJobContext job, InodeId directory, List<TrashEntry> entries)
      throws ErrorCodeException {
    job.checkCancelled();
    if (mount == null) {
      namespace.mutator().restore(directory, entries.stream().map(TrashEntry::id).toList());
    } else {
      linkInMount(mount, job.caller(), directory, entries);
    }
    TrashTotals totals = TrashTotals.NONE;
    for (TrashEntry entry : entries) {
      totals = totals.plus(entry.inode());
    }
    job.count(FILES, totals.files());
    job.count(DIRECTORIES, totals.directories());
    job.count(BYTES, totals.bytes());
  }

  private static void linkInMount(
      TreeServices mount, JobCaller caller, InodeId directory, List<TrashEntry> entries)
      throws ErrorCodeException {
    InodeId former = entries.get(0).parent();
    Map<Long, Inode> current = mount.namespace().remover().inodes(List.of(former, directory));
    Inode source = current.get(former.value());
    Inode target = current.get(directory.value());
    if (source == null || target == null || target.hasTrashed()) {
      throw new ErrorCodeException(ErrorCode.ESTALE);
    }
    if (!entries.stream().allMatch(entry -> mayRename(caller, entry, source, target))) {
      throw new ErrorCodeException(ErrorCode.EACCES);
    }
    List<Inode> inodes = entries.stream().map(TrashEntry::inode).toList();
    mount.quotas().restore(directory, inodes);
    inodes.forEach(inode -> mount.invalidateKernelEntry(directory, inode.getTrashed().getName()));
    inodes.forEach(inode -> mount.invalidateKernelAttributes(new InodeId(inode.getId())));
    mount.invalidateKernelAttributes(directory);
  }

  /** Applies the checks of rename(2). */
  private static boolean mayRename(JobCaller caller, TrashEntry entry, Inode source, Inode target) {
    boolean changesParent = entry.isDirectory() && source.getId() != target.getId();
    return caller.mayUnlink(source, entry.inode().getUid())
        && caller.may(target, JobCaller.WRITE | JobCaller.SEARCH)
        && (!changesParent || caller.may(entry.inode(), JobCaller.WRITE));
  }
}
