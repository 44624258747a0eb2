package io.curvefs.client.tree.importing;

import com.google.protobuf.ByteString;
import io.curvefs.client.job.InodeBitmap;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.copy.CopyContext;
import io.curvefs.client.vfs.TreeSupport;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportTree;
import io.curvefs.proto.Inode;
import io.curvefs.proto.TreeProblem;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** The shared state of an import job. Paths are relative to the destination. Thread-safe. */
final class ImportContext {
  static final String CHANGED_LOCALLY = "the file was changed locally";

  final TreeJobContext job;
  final ImportTree request;
  final ImportSource source;
  final ImportComparison comparison;
  final NamespaceClient namespace;
  final MetaClient meta;
  final TreeSupport trees;

  /** Looks up names and checks permissions as for a copy. */
  final CopyContext destination;

  /** The files and directories that the listing accounts for. */
  final InodeBitmap listed;

  /** The inodes that a dry run would have removed by now. */
  final InodeBitmap wouldRemove;

  ImportContext(TreeJobContext job, Vfs vfs, ImportTree request, ImportSource source)
      throws ErrorCodeException {
    this.job = job;
    this.listed = InodeBitmap.exact(job::hold);
    this.wouldRemove = InodeBitmap.exact(job::hold);
    this.request = request;
    this.source = source;
    this.trees = vfs.trees();
    this.namespace = trees.namespace();
    this.meta = trees.meta();
    this.comparison = new ImportComparison(meta, source);
    this.destination = new CopyContext(job, vfs);
  }

  /** Whether a file was imported from the key that a path stands for. */
  boolean isImportOf(Inode file, String path) {
    return comparison.isImportOf(file, request.getPrefix() + path);
  }

  /** Reads files again, after committing what this mount has written to them. */
  private List<NamedInode> withLocalWrites(List<NamedInode> files) throws IOException {
    for (NamedInode file : files) {
      trees.drain(file.id());
    }
    Map<Long, Inode> latest =
        namespace.remover().inodes(files.stream().map(NamedInode::id).toList());
    List<NamedInode> found = new ArrayList<>();
    for (NamedInode file : files) {
      Inode inode = latest.get(file.inode().getId());
      if (inode != null) {
        found.add(new NamedInode(file.name(), inode));
      }
    }
    return found;
  }

  /**
   * Removes imported files of one directory, and reports those that must stay.
   *
   * @param prefix the directory's path with a final slash; empty for the destination
   * @return how many were removed
   */
  int remove(Attributes parent, String prefix, List<NamedInode> files) throws IOException {
    List<NamedInode> removable = new ArrayList<>();
    for (NamedInode file : withLocalWrites(files)) {
      String path = prefix + file.name().toStringUtf8();
      if (file.inode().getExtras().getImported().getModified()) {
        keep(path, CHANGED_LOCALLY);
      } else if (file.inode().getExtras().getImported().getMaterialized()) {
        keep(path, "the file was materialized, and may be the only copy of its object");
      } else if (!job.caller().mayUnlink(parent, file.inode().getUid())) {
        skip(path, "no permission to remove the file");
      } else if (!request.getDryRun()) {
        removable.add(file);
      } else if (wouldRemove.add(file.inode().getId())) {
        report(TreeProblem.Kind.WOULD_REMOVE, path, "");
        removable.add(file);
      }
    }
    int from = 0;
    while (from < removable.size() && !request.getDryRun()) {
      job.checkCancelled();
      int size = namespace.remover().batchSize(removable.get(from));
      List<NamedInode> batch = removable.subList(from, Math.min(removable.size(), from + size));
      namespace.remover().removeImported(parent.id(), batch);
      trees.removed(parent.id(), batch);
      from += batch.size();
    }
    job.count(ImportJob.REMOVED, removable.size());
    return removable.size();
  }

  void skip(String path, String reason) throws ErrorCodeException {
    job.count(TreeJobContext.SKIPPED, 1);
    report(TreeProblem.Kind.SKIPPED, path, reason);
  }

  /** Reports an object as skipped, or ends the job if the other objects would fail too. */
  void skipOrFail(String path, ErrorCodeException failure) throws IOException {
    if (failure.errorCode() == ErrorCode.EINTR) {
      throw failure;
    }
    if (!CopyContext.concernsOneEntry(failure)) {
      throw new TreeJobException(ByteString.copyFromUtf8(path), failure);
    }
    skip(path, String.valueOf(failure.getMessage()));
  }

  void keep(String path, String reason) throws ErrorCodeException {
    job.count(ImportJob.KEPT, 1);
    report(TreeProblem.Kind.KEPT, path, reason);
  }

  void report(TreeProblem.Kind kind, String path, String reason) throws ErrorCodeException {
    job.report(
        TreeProblem.newBuilder()
            .setKind(kind)
            .setPath(ByteString.copyFromUtf8(path))
            .setDetail(reason)
            .build());
  }
}
