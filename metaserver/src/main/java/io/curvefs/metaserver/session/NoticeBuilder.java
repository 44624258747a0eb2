package io.curvefs.metaserver.session;

import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitBlocks;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateRequestOrBuilder;
import io.curvefs.proto.PunchHole;
import io.curvefs.slice.FileSpans;
import io.curvefs.slice.PendingWrites;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.List;

/** Determines what a request has changed of the bytes that a file's readers see. */
public final class NoticeBuilder {
  private NoticeBuilder() {}

  /**
   * Describes a request that has been applied.
   *
   * @param before the file at some time before the request
   * @param isPrevious whether no other change of its data lies between the two
   */
  public static ChangeNotice of(
      MutateRequestOrBuilder request, Inode before, boolean isPrevious, Inode after) {
    ChangeNotice.Builder notice = ChangeNotice.newBuilder().setInode(after.getId());
    if (request.hasDiscardPending()) {
      return notice.setTruncated(true).addOverwritten(FileSpans.ALL).setWidened(true).build();
    }
    if (request.hasSetAttributes()) {
      return notice
          .setTruncated(true)
          .addOverwritten(FileSpans.of(after.getLength(), Long.MAX_VALUE))
          .build();
    }
    long oldEnd = isPrevious ? PendingWrites.visibleLength(before) : Long.MAX_VALUE;
    long newEnd = PendingWrites.visibleLength(after);
    FileSpans overwritten = new FileSpans();
    List<FileSpan> written = writtenInPlace(request);
    for (FileSpan span : written) {
      overwritten.add(FileSpans.of(span.getBegin(), Math.min(span.getEnd(), oldEnd)));
    }
    // In between, another session may have truncated the file.
    boolean mayHaveRegrown =
        !isPrevious
            && (written.isEmpty() || written.stream().anyMatch(span -> span.getEnd() >= newEnd));
    if (mayHaveRegrown || after.getLength() > before.getLength() || newEnd > oldEnd) {
      // A hole before the written data still reads as zeros, and other ranks may be filling it.
      long firstWritten =
          oldEnd == before.getLength() && isExact(request, before)
              ? written.stream().mapToLong(FileSpan::getBegin).min().orElse(0)
              : 0;
      notice.setGrown(FileSpans.of(Math.max(before.getLength(), firstWritten), newEnd));
    }
    notice.addAllOverwritten(overwritten.toList());
    boolean isWidened = overwritten.isWidened() || request.getCommitBlocks().getWidened();
    return notice.setWidened(isWidened || mayNameOldBytes(request, before)).build();
  }

  /**
   * The writer of a pending mark may have widened its ranges itself, and a commit of marked blocks
   * repeats their change.
   */
  private static boolean mayNameOldBytes(MutateRequestOrBuilder request, Inode before) {
    return request.hasMarkPending()
        ? !request.getMarkPending().getWrittenExactly()
        : request.getCommit().getStagedCount() > 0
            && (before.getId() == 0 || before.getPendingCount() > 0);
  }

  /** Whether a request has itself written all of its {@link #changedBytes}. */
  public static boolean isExact(MutateRequestOrBuilder request, Inode before) {
    return (request.hasMarkPending() || (request.hasCommit() && !request.getCommit().getAppend()))
        && !mayNameOldBytes(request, before);
  }

  /**
   * Returns all bytes that an applied request has written or cut off, also beyond the earlier end.
   *
   * @param before the file at some time before the request
   */
  public static List<FileSpan> changedBytes(
      MutateRequestOrBuilder request, Inode before, Inode after) {
    if (request.hasSetAttributes()) {
      return List.of(FileSpans.of(after.getLength(), Long.MAX_VALUE));
    }
    if (request.getCommit().getAppend() || request.getMarkPending().getWrite().getAppended()) {
      long end = PendingWrites.visibleLength(after);
      // A truncation in between has a record of its own, which covers the rest.
      return List.of(FileSpans.of(Math.min(before.getLength(), end), end));
    }
    CommitBlocks blocks = request.getCommitBlocks();
    return request.hasCommitBlocks() && blocks.getWrittenCount() == 0 && !blocks.getMoved()
        ? List.of(FileSpans.of(0, blocks.getLength())) // a mount of 0.9 does not name its ranges
        : writtenInPlace(request);
  }

  /** Omits appends, because the leader places them after all data that a reader has seen. */
  private static List<FileSpan> writtenInPlace(MutateRequestOrBuilder request) {
    if (request.hasMarkPending() && !request.getMarkPending().getWrite().getAppended()) {
      List<FileSpan> written = request.getMarkPending().getWrittenList();
      return written.isEmpty() ? List.of(FileSpans.ALL) : written;
    }
    if (request.hasPunchHole()) {
      PunchHole hole = request.getPunchHole();
      long begin = hole.getFirstBlock() * VolumeLayout.BLOCK_BYTES;
      return List.of(FileSpans.of(begin, begin + hole.getCount() * VolumeLayout.BLOCK_BYTES));
    }
    List<FileSpan> written = new ArrayList<>(request.getCommitBlocks().getWrittenList());
    if (!request.getCommit().getAppend()) {
      for (ChunkExtents chunk : request.getCommit().getChunksList()) {
        chunk
            .getExtentsList()
            .forEach(extent -> written.add(FileSpans.of(chunk.getIndex(), extent)));
      }
    }
    return written;
  }
}
