package io.curvefs.client.tree.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.file.SliceUploader;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.ImportedDataReader;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.CopyTree;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.slice.ChunkLayout;
import java.io.EOFException;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Creates the entries that {@code curvefs copy} sends. One thread reads them and decides what to
 * do, in their order; uploads and commits run in parallel behind it. A file gets its name only when
 * it is complete. Paths are resolved by inode and never through a symbolic link. Single use.
 *
 * <p>No name refers to a partial copy, so comparing size and modification time is enough to resume.
 * A small file is uploaded first and then created in a batch, and others are written under a
 * temporary name. The job deletes the objects of cancelled and rejected batches; a killed mount
 * leaks those of unfinished ones.
 */
public final class CopyJob {
  // The names of the job's counts.
  public static final String FILES = "files";
  public static final String BYTES = "bytes";
  public static final String DIRECTORIES = "directories";
  public static final String OTHERS = "others";
  public static final String UNCHANGED = "unchanged";
  public static final String OWNERS_LOST = "owners_lost";
  public static final String ACCESS_REDUCED = "access_reduced";
  public static final String ACCESS_SHARED = "access_shared";

  /** The file data read so far, including that of files which are not complete yet. */
  public static final String BYTES_READ = "bytes_read";

  /** The files whose bytes were compared. Commands of 0.9 warn unless it is reported, even as 0. */
  public static final String COMPARED = "compared";

  /** The entries whose ACLs a mount with noacl dropped. Always reported, like {@link #COMPARED}. */
  public static final String ACLS_LOST = "acls_lost";

  private final TreeJobContext job;
  private final CopyTree request;
  private final @Nullable SliceUploader uploader;
  private final CopyStreamReader input;
  private final CopyContext copy;
  private final CopyOwnership ownership;
  private final CopyBatcher batches;
  private final CopyFileWriter writer;
  private final CopyDestination destination;

  public CopyJob(TreeJobContext job, Vfs vfs, CopyTree request) {
    this.job = job;
    this.request = request;
    uploader = vfs.trees().sliceUploader();
    input = new CopyStreamReader(job.input(), bytes -> job.count(BYTES_READ, bytes));
    copy = new CopyContext(job, vfs);
    batches = new CopyBatcher(copy, uploader);
    writer = new CopyFileWriter(copy);
    ownership = new CopyOwnership(job, copy.meta.clock(), request.getArchive());
    destination = new CopyDestination(copy, request, batches, ownership);
  }

  public void run() throws IOException {
    job.count(COMPARED, 0);
    job.count(ACLS_LOST, 0);
    try {
      for (CopyEntry entry = input.next(); entry != null; entry = input.next()) {
        job.checkCancelled();
        try {
          copy(entry);
        } catch (CopyStreamReader.AbortedFileException e) {
          // the command reports why
        } catch (ErrorCodeException e) {
          copy.skipOrFail(entry.getPath(), e);
        }
        batches.submitDue();
        destination.trim();
      }
      destination.finish();
    } catch (EOFException e) {
      job.fail(new ErrorCodeException(ErrorCode.EINTR, "the input ends within an entry"));
    } catch (IOException | RuntimeException e) {
      job.fail(e); // now, so that the workers stop
    } finally {
      batches.discardUnsubmitted();
      copy.workers.join();
    }
  }

  private void copy(CopyEntry sent) throws IOException {
    if (!sent.getProblem().isEmpty()) {
      job.skip(sent.getPath(), ErrorCode.EIO, sent.getProblem());
      return;
    }
    job.count(ACLS_LOST, !job.caller().acls() && CopyPermissions.hasAcls(sent.getInode()) ? 1 : 0);
    CopyEntry entry = sent.toBuilder().setInode(copy.resolveAcls(sent.getInode())).build();
    List<ByteString> names = CopyRules.names(entry.getPath());
    CopyRules.requireValid(entry.getInode());
    CopyRules.requireValidXattrs(entry);
    FileType type = entry.getInode().getType();
    if (type == FileType.DIRECTORY) {
      destination.copyDirectory(names, entry.getInode(), entry.getXattrsList());
      return;
    }
    if (names.isEmpty()) {
      throw new ErrorCodeException(ErrorCode.EINVAL, "the entry has no name");
    }
    if ((type == FileType.CHARACTER_DEVICE || type == FileType.BLOCK_DEVICE)
        && !job.caller().mayMakeDevices()) {
      throw new ErrorCodeException(ErrorCode.EPERM, "only root may create devices");
    }
    CopyDirectory parent = destination.open(names.subList(0, names.size() - 1), true);
    ByteString name = names.get(names.size() - 1);
    batches.await(parent, name);
    if (entry.hasHardLink()) {
      link(parent, name, entry.getHardLink());
    } else {
      copyFile(parent, name, entry);
    }
  }

  private void copyFile(CopyDirectory parent, ByteString name, CopyEntry entry) throws IOException {
    boolean hasData = CopyStreamWriter.hasData(entry);
    boolean isLarge = entry.getInode().getLength() > ChunkLayout.CHUNK_BYTES;
    boolean isBatched = !hasData || (uploader != null && !entry.getSparse() && !isLarge);
    // In an empty directory, only a repeated entry finds its name taken, and its batch handles
    // that.
    Attributes existing = isBatched && parent.wasEmpty() ? null : copy.find(parent, name);
    if (isLarge && hasData) {
      batches.submitAll(); // they would otherwise wait until this file is read
    }
    if (existing != null && keepOrCompare(parent, name, entry, existing)) {
      return;
    }
    if (entry.getUnchanged()) {
      throw new ErrorCodeException(ErrorCode.EBUSY, "the destination changed during the copy");
    }
    copy.requireWritable(parent, existing);
    Inode inode = ownership.ofNew(entry.getInode(), parent.attributes());
    parent.isModified = true;
    if (isBatched) {
      batches.add(parent, name, inode, input);
    } else {
      writer.write(parent, name, inode, existing != null, input);
    }
  }

  /** Returns false if the file's data is lost and the entry can replace it. */
  private boolean awaitUpload(CopyEntry entry, Attributes existing) throws ErrorCodeException {
    try {
      copy.namespace
          .uploads()
          .await(existing.id(), existing.pending(), job.uploadListener(entry.getPath()));
      return true;
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.EHOSTDOWN || entry.getUnchanged()) {
        throw e;
      }
      return false;
    } finally {
      job.setWaiting("");
    }
  }

  /** Handles an entry that may be identical to the existing inode. Returns false for any other. */
  private boolean keepOrCompare(
      CopyDirectory parent, ByteString name, CopyEntry entry, Attributes existing)
      throws IOException {
    // An archive may have two versions of a file with the same size and time.
    if (request.getOverwrite() || (copy.isCopied(existing.id()) && !entry.getUnchanged())) {
      return false;
    }
    Inode present = CopyContext.inode(existing);
    Inode source = entry.getInode();
    Inode permitted = ownership.of(source, parent.attributes());
    Inode wanted = CopyRules.hasSamePermissions(source, present) ? source : permitted;
    if (!CopyRules.isUnchanged(wanted, present)
        || (existing.nlink() > 1 && !copy.hasXattrs(existing, entry.getXattrsList()))) {
      return false;
    }
    if (!existing.pending().isEmpty() && !awaitUpload(entry, existing)) {
      return false;
    }
    // A file that needs an import source is not a copy. For an unchanged entry, the command
    // checked.
    if (CopyStreamWriter.hasData(entry)
        && new ImportedDataReader(copy.meta).hasImportedData(existing.id())) {
      return false;
    }
    if (!request.getCompare() || !CopyStreamWriter.hasData(entry)) {
      copy.keep(existing, wanted, entry.getXattrsList());
      return true;
    }
    if (entry.getSparse() || !job.caller().may(existing, JobCaller.READ)) {
      return false;
    }
    job.count(COMPARED, 1);
    TaskGroup.Task beforeReplacing =
        () -> {
          copy.requireWritable(parent, existing);
          ownership.countIfLost(source, parent.attributes());
          parent.isModified = true;
        };
    writer.writeIfDifferent(
        parent,
        name,
        AccessTimes.ofCopy(permitted, copy.meta.clock().now()),
        new CopyComparison(copy, existing, wanted, entry.getXattrsList()),
        beforeReplacing,
        input);
    return true;
  }

  private void link(CopyDirectory parent, ByteString name, ByteString targetPath)
      throws IOException {
    Attributes target = findCopied(targetPath);
    Attributes existing = copy.find(parent, name);
    if (existing != null && existing.id().equals(target.id())) {
      job.count(UNCHANGED, 1);
      return;
    }
    if (!job.caller().owns(target.uid())) { // as with fs.protected_hardlinks
      throw new ErrorCodeException(ErrorCode.EPERM);
    }
    copy.requireWritable(parent, existing);
    parent.isModified = true;
    if (existing != null) {
      copy.unlink(parent, name, existing);
    }
    copy.vfs.entries().link(target.id(), parent.id, name);
    copy.vfs.trees().invalidateKernelAttributes(target.id());
    copy.added(parent, List.of(name));
    job.count(OTHERS, 1);
  }

  /** Returns the target of a hard link, which must be an earlier entry of this copy. */
  private Attributes findCopied(ByteString path) throws IOException {
    String cause = ": create the link with ln";
    try {
      List<ByteString> names = CopyRules.names(path);
      if (!names.isEmpty()) {
        CopyDirectory parent = destination.open(names.subList(0, names.size() - 1), false);
        ByteString name = names.get(names.size() - 1);
        batches.await(parent, name);
        Attributes target = copy.find(parent, name);
        if (target != null && !target.isDirectory() && copy.isCopied(target.id())) {
          return target;
        }
      }
    } catch (ErrorCodeException e) {
      if (!CopyContext.concernsOneEntry(e) && e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      cause = ": " + e.getMessage();
    }
    throw new ErrorCodeException(
        ErrorCode.EINVAL, "the target of the hard link is not a copied file" + cause);
  }
}
