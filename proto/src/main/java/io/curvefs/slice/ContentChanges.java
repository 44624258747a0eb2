package io.curvefs.slice;

import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.MutateRequestOrBuilder;

/** What mounts and metaservers share about the notices of changes to open files. */
public final class ContentChanges {
  /** The number of a notice that is not known; see {@code GetInodes.awaited_notice}. */
  public static final long UNKNOWN_NOTICE = 1;

  private ContentChanges() {}

  /** Returns a notice of both changes, with the inode of the second if it has one. */
  public static ChangeNotice merge(ChangeNotice first, ChangeNotice second) {
    FileSpans overwritten = new FileSpans();
    first.getOverwrittenList().forEach(overwritten::add);
    second.getOverwrittenList().forEach(overwritten::add);
    ChangeNotice.Builder both = first.toBuilder().mergeFrom(second).clearOverwritten();
    if (second.hasFile()) {
      both.setFile(second.getFile());
    }
    if (both.hasGrown()) {
      both.setGrown(FileSpans.around(first.getGrown(), second.getGrown()));
    }
    both.addAllOverwritten(overwritten.toList());
    return both.setWidened(both.getWidened() || overwritten.isWidened()).build();
  }

  /** Returns the inode whose data or length a request may change, or 0 if there is none. */
  public static long inodeOf(MutateRequestOrBuilder request) {
    if (request.hasCommit()) {
      return request.getCommit().getInode();
    } else if (request.hasCommitBlocks()) {
      return request.getCommitBlocks().getInode();
    } else if (request.hasMarkPending()) {
      return request.getMarkPending().getInode();
    } else if (request.hasDiscardPending()) {
      return request.getDiscardPending().getInode();
    } else if (request.hasPunchHole()) {
      return request.getPunchHole().getInode();
    } else if (request.hasPreallocate()) {
      return request.getPreallocate().getInode();
    }
    return request.getSetAttributes().hasLength() ? request.getSetAttributes().getInode() : 0;
  }
}
