package io.curvefs.slice;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.PendingWriteOrBuilder;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Pure functions on the pending marks of a file. A mark says that a write-back journal has
 * acknowledged data that the file's committed length and extents do not include yet.
 */
public final class PendingWrites {

  /** The most marks that a file can have. */
  public static final int MAX = 1024;

  /**
   * The value of {@code FileSystem.restored_millis} from a restore or load until the first session.
   */
  public static final long NOT_MOUNTED_YET = Long.MAX_VALUE;

  /** How far the clocks of two metaservers, which date marks and removals, may differ. */
  public static final long CLOCK_SKEW_MILLIS = 60_000;

  /**
   * The writer of the mark that gives up a file's lost data. No journal has it, so the file stays
   * unreadable, but none of its marks holds the trash any more.
   */
  public static final long DISCARDED = -1;

  private PendingWrites() {}

  public static boolean isDiscarded(InodeOrBuilder file) {
    return file.getPendingList().stream().anyMatch(mark -> committer(mark) == DISCARDED);
  }

  /** Returns how long at most a mark keeps other users' removed files in the trash. */
  public static Duration retention(FileSystem fileSystem) {
    return fileSystem.hasWritebackRetentionSeconds()
        ? Duration.ofSeconds(fileSystem.getWritebackRetentionSeconds())
        : Duration.ofDays(1);
  }

  /**
   * Returns the age from which marks and removals no longer count. A restore or rebuild starts the
   * {@link #retention} again, because nobody could use it while the cluster was lost.
   */
  public static long limitMillis(FileSystem fileSystem, long nowMillis) {
    long retention = retention(fileSystem).toMillis();
    return retention > 0 && nowMillis - fileSystem.getRestoredMillis() < retention
        ? Long.MAX_VALUE
        : retention;
  }

  /** Whether removed files go to the trash, which marks need even with a retention period of 0. */
  public static boolean usesTrash(FileSystem fileSystem) {
    return fileSystem.getTrashSeconds() != 0
        || fileSystem.getWriteBack() != FileSystem.WriteBack.UNUSED;
  }

  /** Returns the length that {@code stat} shows. */
  public static long visibleLength(InodeOrBuilder inode) {
    long length = inode.getLength();
    for (int i = 0; i < inode.getPendingCount(); i++) {
      length = Math.max(length, inode.getPending(i).getLength());
    }
    return length;
  }

  /**
   * Gives each mark of appends the length that the file will have with the marked appends of all
   * writers, which does not depend on their order. Such a mark also extends the file past any other
   * mark, or a reader at the end would not wait for it. A mark that ends with those appends already
   * counts them, and a further byte would show as a zero.
   */
  public static void measureAppends(Inode.Builder file) {
    long withAppends = file.getLength();
    for (PendingWrite mark : file.getPendingList()) {
      withAppends += mark.getAppendedBytes();
    }
    long pastOthers = 0;
    for (PendingWrite mark : file.getPendingList()) {
      boolean endsWithAppends = mark.getHasAppended() && mark.getLength() == withAppends;
      if (!isMeasured(mark) && !endsWithAppends) {
        pastOthers = Math.max(pastOthers, mark.getLength() + 1);
      }
    }
    for (int i = 0; i < file.getPendingCount(); i++) {
      if (isMeasured(file.getPending(i))) {
        file.getPendingBuilder(i).setLength(Math.max(withAppends, pastOthers));
      }
    }
  }

  private static boolean isMeasured(PendingWrite mark) {
    return mark.getAppended() && mark.getAppendedBytes() > 0;
  }

  /** Returns the blocks that a reader who has seen this inode must wait for. */
  public static List<JournalMark> marks(InodeOrBuilder inode) {
    return inode.getPendingList().stream()
        .map(
            write ->
                JournalMark.newBuilder()
                    .setWriter(write.getWriter())
                    .setSequence(write.getSequence())
                    .build())
        .toList();
  }

  /**
   * Returns the file's marks that a reader still waits for. Data that was acknowledged after the
   * reader began does not count, so a busy writer cannot starve it.
   *
   * @param awaited the {@link #marks} of the file when the reader began
   */
  public static List<PendingWrite> outstanding(InodeOrBuilder inode, List<JournalMark> awaited) {
    return inode.getPendingList().stream()
        .filter(
            write ->
                awaited.stream()
                    .anyMatch(
                        mark ->
                            mark.getWriter() == write.getWriter()
                                && mark.getSequence() > watermark(inode, write.getWriter())))
        .toList();
  }

  /** Returns the sequence up to which a writer's blocks are committed or dropped; 0 if unknown. */
  public static long watermark(InodeOrBuilder inode, long writer) {
    for (JournalMark mark : inode.getJournalMarksList()) {
      if (mark.getWriter() == writer) {
        return mark.getSequence();
      }
    }
    return 0;
  }

  /**
   * Returns a file's only mark if nothing but its own commits has changed the file's data since it
   * was set; otherwise null. The commit will then add its blocks uncut; see {@link WriteOrder}.
   */
  public static @Nullable JournalMark uncontested(List<PendingWrite> marks, long dataVersion) {
    if (marks.size() != 1) {
      return null;
    }
    PendingWrite mark = marks.get(0);
    return mark.getStepsCount() == 1 && mark.getSteps(0).getVersion() == dataVersion
        ? JournalMark.newBuilder()
            .setWriter(mark.getWriter())
            .setSequence(mark.getSequence())
            .build()
        : null;
  }

  /** Returns the oldest mark of a file that has one. */
  public static PendingWrite oldest(InodeOrBuilder inode) {
    return inode.getPendingList().stream()
        .min(Comparator.comparingLong(write -> write.getAge().getIndex()))
        .orElseThrow();
  }

  /**
   * Returns the file for a copy under another inode id, which no journal can complete: its marks
   * become one that is lost for good.
   */
  public static Inode withLostMark(Inode inode) {
    if (inode.getPendingCount() == 0) {
      return inode;
    }
    PendingWrite oldest = oldest(inode);
    return inode.toBuilder()
        .clearPending()
        .addPending(
            PendingWrite.newBuilder()
                .setSequence(1)
                .setLength(visibleLength(inode))
                .setHost(oldest.getHost())
                .setMountPoint(oldest.getMountPoint())
                .setAge(oldest.getAge()))
        .build();
  }

  /**
   * Returns the file as a restore brings it back. Its marks count as lost, because a mount that
   * still runs may have committed and dropped their blocks since the backup.
   */
  public static Inode withRestoredMarks(Inode inode) {
    Inode.Builder restored = inode.toBuilder();
    for (PendingWrite.Builder write : restored.getPendingBuilderList()) {
      write.setRestoredWriter(committer(write)).clearWriter().clearAppendedBytes();
    }
    return restored.build();
  }

  /** Returns the writer whose commit ends a mark; 0 if there is none. */
  public static long committer(PendingWriteOrBuilder write) {
    return write.getWriter() != 0 ? write.getWriter() : write.getRestoredWriter();
  }

  /** Returns the writer of the lost mark that stands for blocks missing from a journal. */
  public static long writerOfGap(long writer) {
    return ~writer;
  }

  /** Returns the mount that set a mark, for messages. */
  public static String location(PendingWrite write) {
    return write.getHost() + ":" + write.getMountPoint();
  }
}
