package io.curvefs.client.inspect;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints.Access;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.UsageByOwner;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SumUsage;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.UsageRecord;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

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

  private SumUsage rule() {
    return SumUsage.newBuilder()
        .setUnreadBefore(unreadBefore)
        .setReadsTrackedSince(reads.fileSystem().getReadsTrackedSince())
        .build();
  }

  /** A mount point is known only by its name, and imported data only by a file's chunks. */
  @Override
  public @Nullable SumUsage sumRule() {
    return caller.mountPoints().isEmpty() && !hasSources() ? rule() : null;
  }

  private boolean hasSources() {
    return reads.fileSystem().getSourcesCount() > 0;
  }

  @Override
  public void summed(ByteString path, UsageRecord sum) throws IOException {
    records.visit(sum.toBuilder().setPath(path).build());
  }

  @Override
  public void files(ByteString path, List<Inode> files) throws IOException {
    UsageByOwner sums = new UsageByOwner(rule());
    files.forEach(sums::add);
    if (hasSources()) {
      addImported(files, sums);
    }
    for (UsageRecord sum : sums.records()) {
      summed(path, sum);
    }
  }

  /**
   * Reads the chunks of all files but unchanged imports, because any file can be a clone of one.
   * Only a caller who may read a file learns where its data is.
   */
  private void addImported(List<Inode> files, UsageByOwner sums) throws IOException {
    Map<Long, Inode> others = new LinkedHashMap<>();
    for (Inode file : files) {
      if (!caller.may(file, JobCaller.READ)) {
        continue;
      }
      ImportRecord record = file.getExtras().getImported();
      if (file.getExtras().hasImported() && !record.getModified() && !record.getMaterialized()) {
        sums.addImported(file, file.getLength());
      } else if (file.getType() == FileType.REGULAR && file.getAllocated() > 0) {
        others.put(file.getId(), file);
      }
    }
    reads.chunks(
        List.copyOf(others.values()),
        (file, chunk) -> {
          for (SourceObjectRange range : SourceObjectRange.of(chunk.getIndex(), chunk.getChunk())) {
            sums.addImported(Objects.requireNonNull(others.get(file.value())), range.length());
          }
        });
  }
}
