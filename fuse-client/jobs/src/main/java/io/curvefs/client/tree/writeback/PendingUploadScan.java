package io.curvefs.client.tree.writeback;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.JournaledData;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.inspect.MetadataConnection;
import io.curvefs.client.inspect.ParallelTreeLister;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.meta.session.RpcFutures;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.trash.TrashEntry;
import io.curvefs.client.trash.TrashPathFinder;
import io.curvefs.client.trash.TrashScope;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.AwaitUploads;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ListPending;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.WritebackResult;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Predicate;

/**
 * Finds the files with pending uploads that find(1) would show to a job's caller, and reports the
 * directories that it could not read. Not thread-safe.
 */
final class PendingUploadScan implements ParallelTreeLister.TreeVisitor<ByteString> {
  private static final int FILES_PER_REQUEST = 1024;

  private final TreeServices mount;
  private final TreeJobContext job;
  private final UncachedInodeReader reads;
  private final Access needed;
  private UncachedInodeReader.ResultVisitor<PendingUpload> found = upload -> {};
  private BiConsumer<ByteString, Inode> overwrites = (path, file) -> {};

  private boolean includesDiscarded;

  /** The entries of the page whose files are visited next. */
  private List<DirectoryEntry> page = List.of();

  /** Gives notice of the mount points that deny the access which the job needs. */
  PendingUploadScan(TreeServices mount, TreeJobContext job, Access needed) {
    this.mount = mount;
    this.job = job;
    this.reads = new UncachedInodeReader(MetadataConnection.of(mount.meta()));
    this.needed = needed;
    job.noticeMountPoints(needed);
  }

  /** Also reports the files that were truncated to zero and have not been closed since. */
  void onOpenOverwrite(BiConsumer<ByteString, Inode> listener) {
    overwrites = listener;
  }

  void includeDiscarded(boolean includes) {
    includesDiscarded = includes;
  }

  void run(UncachedInodeReader.ResultVisitor<PendingUpload> visitor) throws IOException {
    found = visitor;
    Inode top = reads.inode(job.directory());
    if (top.getType() == FileType.DIRECTORY) {
      new ParallelTreeLister<>(reads, this, TaskProgressListener.NONE, job.reservation())
          .walk(job.directory(), ByteString.EMPTY);
    } else {
      files(ByteString.EMPTY, List.of(top));
    }
  }

  /** Finds the lost files that the caller has removed. Reads the trash only if it has one. */
  void runOnRemoved(UncachedInodeReader.ResultVisitor<PendingUpload> visitor) throws IOException {
    Map<Long, List<PendingWrite>> lost = lostMarks(Inode::hasTrashed);
    if (lost.isEmpty()) {
      return;
    }
    TrashPathFinder finder = trash();
    TrashPathFinder.TrashEntryVisitor ifLost =
        entry -> {
          List<PendingWrite> lostMarks = lost.get(entry.inode().getId());
          if (lostMarks != null) {
            Inode file = entry.inode();
            visitor.visit(
                new PendingUpload(
                    entry.path().substring(1), file, file.getPendingList(), lostMarks, null));
          }
        };
    finder.visitBelow(
        ByteString.EMPTY,
        same -> {
          for (TrashEntry entry : same) {
            finder.visitRecursively(entry, ifLost);
          }
        });
  }

  /** Returns a finder for what the caller has removed from the same tree. */
  TrashPathFinder trash() throws IOException {
    return new TrashPathFinder(
        mount.namespace(),
        mount.meta(),
        new TrashScope(
            job.directory(),
            job.caller(),
            job.caller().mountPoints().below(job.directory(), needed),
            job::checkCancelled));
  }

  @Override
  public ByteString directory(ByteString parent, ByteString name) {
    return FileNameCodec.join(parent, name);
  }

  @Override
  public boolean includes(InodeId directory, ByteString name) {
    return !job.caller().mountPoints().denies(directory, name, needed);
  }

  @Override
  public boolean enter(ByteString path, Inode directory) throws IOException {
    job.checkCancelled();
    if (directory.getExtras().hasSnapshot()) {
      return false;
    }
    int access = JobCaller.READ | (directory.getEntries() > 0 ? JobCaller.SEARCH : 0);
    boolean isReadable = job.caller().may(directory, access);
    if (!isReadable) {
      job.sendResult(WritebackResult.newBuilder().setUnreadableDirectory(path).build());
    }
    return isReadable;
  }

  @Override
  public void listed(List<DirectoryEntry> entries) {
    page = entries;
  }

  @Override
  public void files(ByteString parent, List<Inode> files) throws IOException {
    job.checkCancelled();
    job.count(UploadsJob.FILES_CHECKED, files.size());
    Map<Long, ByteString> names = new HashMap<>();
    page.forEach(entry -> names.putIfAbsent(entry.getDentry().getChild(), entry.getName()));
    List<PendingUpload> pending = new ArrayList<>();
    for (Inode file : files) {
      if (!includesDiscarded && PendingWrites.isDiscarded(file)) {
        continue;
      }
      ByteString name = names.getOrDefault(file.getId(), ByteString.EMPTY);
      if (file.getExtras().getRewrite().getOpen()) {
        overwrites.accept(directory(parent, name), file);
      }
      JournaledData own = mount.journaledData(file);
      if (file.getPendingCount() > 0 || own != null) {
        ByteString path = directory(parent, name);
        pending.add(new PendingUpload(path, file, file.getPendingList(), List.of(), own));
      }
    }
    for (PendingUpload upload : refresh(pending)) {
      found.visit(upload);
    }
  }

  /** Returns the lost marks of some files of the whole file system, by inode. */
  Map<Long, List<PendingWrite>> lostMarks(Predicate<Inode> files) throws IOException {
    MetaClient meta = mount.meta();
    Map<Long, List<PendingWrite>> lost = new HashMap<>();
    if (!meta.pendingWrites().isEnabled()) {
      return lost;
    }
    reads.scan(
        reads.groups(),
        after -> ReadRequest.newBuilder().setListPending(ListPending.newBuilder().setAfter(after)),
        page -> {
          for (Inode file : page.getInodesList()) {
            List<PendingWrite> marks =
                file.getPendingList().stream()
                    .filter(mark -> page.getLostWritersList().contains(mark.getWriter()))
                    .toList();
            if (files.test(file) && !marks.isEmpty()) {
              lost.put(file.getId(), marks);
            }
          }
        });
    return lost;
  }

  /** Returns those that are still pending, in their current state. */
  List<PendingUpload> refresh(List<PendingUpload> uploads) throws IOException {
    return mount.meta().retryAfterSplit(() -> refreshByGroup(uploads));
  }

  private List<PendingUpload> refreshByGroup(List<PendingUpload> uploads) throws IOException {
    MetaClient meta = mount.meta();
    Map<RaftGroupId, List<AwaitUploads.File>> byGroup = new HashMap<>();
    for (PendingUpload upload : uploads) {
      if (!upload.marks().isEmpty()) {
        long id = upload.inode().getId();
        byGroup
            .computeIfAbsent(meta.groupOf(new InodeId(id)), group -> new ArrayList<>())
            .add(AwaitUploads.File.newBuilder().setInode(id).addAllMarks(upload.awaited()).build());
      }
    }
    Map<Long, Inode> inodes = new HashMap<>();
    Set<Long> lost = new HashSet<>();
    for (Map.Entry<RaftGroupId, List<AwaitUploads.File>> group : byGroup.entrySet()) {
      List<AwaitUploads.File> files = group.getValue();
      for (int at = 0; at < files.size(); at += FILES_PER_REQUEST) {
        List<AwaitUploads.File> part =
            files.subList(at, Math.min(files.size(), at + FILES_PER_REQUEST));
        ReadReply reply =
            RpcFutures.await(
                meta.scheduler(), meta.pendingWrites().await(group.getKey(), part, Duration.ZERO));
        reply.getInodesList().forEach(inode -> inodes.put(inode.getId(), inode));
        lost.addAll(reply.getLostWritersList());
      }
    }
    return uploads.stream()
        .map(
            each ->
                each.marks().isEmpty()
                    ? each
                    : each.updated(inodes.get(each.inode().getId()), lost))
        .filter(PendingUpload::isPending)
        .toList();
  }
}
