package io.curvefs.client.inspect;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.UsageRecord;
import io.curvefs.slice.PendingWrites;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/**
 * Measures the part of a tree that du(1) could for a caller. It reports each directory, and each
 * page of files by owner, and keeps no totals, so its memory does not grow with the output.
 *
 * @param unreadBefore see {@link #unreadBefore(FileSystem, int, Timestamp)}
 */
public record UsageScan(
    UncachedInodeReader reads,
    JobCaller caller,
    long unreadBefore,
    UncachedInodeReader.ResultVisitor<UsageRecord> records)
    implements ParallelTreeLister.TreeVisitor<ByteString> {

  /**
   * Returns the second before which a file must have been last read and modified to count as
   * unread.
   *
   * @param unreadSeconds 0 to count no file
   */
  public static long unreadBefore(FileSystem fileSystem, int unreadSeconds, Timestamp now)
      throws ErrorCodeException {
    if (unreadSeconds != 0 && !fileSystem.hasReadsTrackedSince()) {
      throw new ErrorCodeException(
          ErrorCode.EOPNOTSUPP,
          "reads do not update access times before format version 13: finish the upgrade, and see 'curvefs cluster format-version'");
    }
    return unreadSeconds == 0
        ? Long.MIN_VALUE
        : now.getSeconds() - Integer.toUnsignedLong(unreadSeconds);
  }

  /** Reads of snapshots are not recorded, so their files never count. */
  private boolean isUnread(Inode file) {
    return file.getMtime().getSeconds() < unreadBefore
        && !file.getExtras().hasSnapshot()
        && AccessTimes.shown(file, reads.fileSystem().getReadsTrackedSince())
                .getAtime()
                .getSeconds()
            < unreadBefore;
  }

  /** Measures a directory or a single file. */
  public void run(Inode top, TaskProgressListener progress, JobReservation reservation)
      throws IOException {
    if (top.getType() == FileType.DIRECTORY) {
      new ParallelTreeLister<>(reads, this, progress, reservation)
          .walk(new InodeId(top.getId()), ByteString.EMPTY);
    } else {
      files(ByteString.EMPTY, List.of(top));
    }
  }

  /**
   * Adds with saturation, because the lengths of a few hundred sparse files can overflow a long.
   */
  public static long saturatedAdd(long one, long other) {
    return one + other < 0 ? Long.MAX_VALUE : one + other;
  }

  @Override
  public ByteString directory(ByteString parent, ByteString name) {
    return FileNameCodec.join(parent, name);
  }

  /** Stops at every mount point, like du -x. */
  @Override
  public boolean includes(InodeId directory, ByteString name) {
    return !caller.mountPoints().denies(directory, name, Access.ALL);
  }

  @Override
  public boolean enter(ByteString path, Inode directory) throws IOException {
    boolean isReadable =
        caller.may(directory, JobCaller.READ | (directory.getEntries() > 0 ? JobCaller.SEARCH : 0));
    records.visit(
        record(path, directory.getUid()).setDirectory(true).setUnreadable(!isReadable).build());
    return isReadable;
  }

  private static UsageRecord.Builder record(ByteString path, int uid) {
    return UsageRecord.newBuilder().setPath(path).setUid(uid);
  }

  @Override
  public void files(ByteString path, List<Inode> files) throws IOException {
    Map<Integer, UsageRecord.Builder> byOwner = new HashMap<>();
    for (Inode file : files) {
      UsageRecord.Builder sum = byOwner.computeIfAbsent(file.getUid(), uid -> record(path, uid));
      sum.setFiles(sum.getFiles() + 1);
      if (file.getType() == FileType.REGULAR) {
        sum.setBytes(saturatedAdd(sum.getBytes(), PendingWrites.visibleLength(file)));
        sum.setAllocatedBytes(sum.getAllocatedBytes() + file.getAllocated());
        if (isUnread(file)) {
          sum.setUnreadFiles(sum.getUnreadFiles() + 1);
          sum.setUnreadBytes(saturatedAdd(sum.getUnreadBytes(), PendingWrites.visibleLength(file)));
        }
      }
    }
    if (reads.fileSystem().getSourcesCount() > 0) {
      addImported(files, byOwner);
    }
    for (UsageRecord.Builder sum : byOwner.values()) {
      records.visit(sum.build());
    }
  }

  /**
   * Reads the chunks of all files but unchanged imports, because any file can be a clone of one.
   * Only a caller who may read a file learns where its data is.
   */
  private void addImported(List<Inode> files, Map<Integer, UsageRecord.Builder> byOwner)
      throws IOException {
    List<Inode> others = new ArrayList<>();
    Map<Long, UsageRecord.Builder> byFile = new HashMap<>();
    for (Inode file : files) {
      if (!caller.may(file, JobCaller.READ)) {
        continue;
      }
      UsageRecord.Builder sum = Objects.requireNonNull(byOwner.get(file.getUid()));
      ImportRecord record = file.getExtras().getImported();
      if (file.getExtras().hasImported() && !record.getModified() && !record.getMaterialized()) {
        sum.setImportedBytes(sum.getImportedBytes() + file.getLength());
      } else if (file.getType() == FileType.REGULAR && file.getAllocated() > 0) {
        others.add(file);
        byFile.put(file.getId(), sum);
      }
    }
    reads.chunks(
        others,
        (file, chunk) -> {
          UsageRecord.Builder sum = Objects.requireNonNull(byFile.get(file.value()));
          for (SourceObjectRange range : SourceObjectRange.of(chunk.getIndex(), chunk.getChunk())) {
            sum.setImportedBytes(sum.getImportedBytes() + range.length());
          }
        });
  }
}
