package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Watch;
import io.curvefs.slice.FileSpans;

/**
 * The changes of one open file that this mount gets notices of; see docs/internals/shared-files.md.
 * Does no I/O. Thread-safe.
 *
 * <p>Invariant: while the file has readers, the watch includes all bytes that were read or written
 * here. It is narrowed here before the leader learns of that, and a wider one is used only after
 * the leader has confirmed it.
 */
public final class FileWatch {
  /** The result of a check that needs no request. */
  public static final long COVERED = 0;

  /** A file that has grown more often than this is busy. */
  private static final int GROWTHS_MAX = 2;

  /** The handles of programs that can read. Without any, notices need no work. */
  @GuardedBy("this")
  private int readers;

  /**
   * Whether a handle may write at an offset of its choice. Such a write can raise the kernel's
   * length over cached zeros that another host has filled, so the growth must stay watched.
   */
  @GuardedBy("this")
  private boolean isWrittenInPlace;

  @GuardedBy("this")
  private FileSpan span = FileSpans.ALL;

  @GuardedBy("this")
  private FileSpan unbroken = FileSpans.ALL;

  @GuardedBy("this")
  private boolean watchesGrowth = true;

  @GuardedBy("this")
  private long usedBegin = Long.MAX_VALUE;

  @GuardedBy("this")
  private long usedEnd;

  @GuardedBy("this")
  private int growths;

  /** The data version of the last notice; 0 if there was none. */
  private volatile long noticedVersion;

  /** The number of times that the watch was widened, and how many of them are confirmed. */
  @GuardedBy("this")
  private long widenings;

  @GuardedBy("this")
  private long confirmed;

  /** Whether writes here would be merged with a change of which a notice has arrived. */
  private volatile boolean wantsSync;

  private final Updaters updaters = new Updaters();

  FileWatch() {}

  public Updaters updaters() {
    return updaters;
  }

  public void setWantsSync(boolean wants) {
    wantsSync = wants;
  }

  public long noticedVersion() {
    return noticedVersion;
  }

  /** Returns the range that was watched all the time before the unconfirmed widenings. */
  public synchronized FileSpan unbrokenSpan() {
    return unbroken;
  }

  /** Watches nothing until the first reader arrives. */
  synchronized void clear() {
    span = FileSpan.getDefaultInstance();
    watchesGrowth = false;
  }

  public synchronized boolean isRead() {
    return readers > 0;
  }

  /** Whether the file's length can change without a notice, although it has readers. */
  public synchronized boolean missesGrowth() {
    return isRead() && (!watchesGrowth || confirmed != widenings);
  }

  /**
   * Records a handle that can read.
   *
   * @param dataVersion the version that its open has seen
   * @param hasPages whether the kernel may have kept pages from before the file was opened
   * @return {@link #COVERED}, or the argument for {@link WatchClient#widen}
   */
  @CanIgnoreReturnValue
  public synchronized long addReader(long dataVersion, boolean hasPages) {
    if (!isRead() && hasPages) {
      usedBegin = 0;
      usedEnd = Long.MAX_VALUE;
    }
    boolean isNarrowed = !watchesGrowth || !span.equals(FileSpans.ALL);
    if ((!isRead() && isNarrowed) || noticedVersion > dataVersion) {
      watchesGrowth = true;
      widen();
    }
    readers++;
    return unconfirmed();
  }

  public synchronized void removeReader() {
    readers--;
  }

  /** Records a handle that does not only append. The result is as for {@link #addReader}. */
  @CanIgnoreReturnValue
  public synchronized long addWriterInPlace() {
    isWrittenInPlace = true;
    if (isRead() && !watchesGrowth) {
      watchesGrowth = true;
      widen();
    }
    return isRead() ? unconfirmed() : COVERED;
  }

  /** Records bytes that are about to be read or cached. The result is as for {@link #addReader}. */
  public synchronized long use(long begin, long end) {
    usedBegin = Math.min(usedBegin, begin);
    usedEnd = Math.max(usedEnd, end);
    if (isRead() && (begin < span.getBegin() || end > span.getEnd())) {
      widen();
    }
    return unconfirmed();
  }

  @GuardedBy("this")
  private void widen() {
    unbroken =
        confirmed == widenings
            ? span
            : FileSpans.of(
                Math.max(unbroken.getBegin(), span.getBegin()),
                Math.min(unbroken.getEnd(), span.getEnd()));
    span = FileSpans.ALL;
    widenings++;
  }

  @GuardedBy("this")
  private long unconfirmed() {
    return confirmed == widenings ? COVERED : widenings;
  }

  synchronized void confirm(long widening) {
    confirmed = Math.max(confirmed, widening);
  }

  /** Narrows the watch so that it omits similar changes, and returns whether there are readers. */
  synchronized boolean onNotice(ChangeNotice notice) {
    noticedVersion = notice.getFile().getDataVersion();
    updaters.onNotice(notice);
    if (!isRead()) {
      if (notice.hasGrown() || notice.getOverwrittenCount() > 0) {
        clear();
      }
      return false;
    }
    if (notice.hasGrown() && ++growths > GROWTHS_MAX && notice.getCrowded() && !isWrittenInPlace) {
      watchesGrowth = false;
    }
    if (!notice.getTruncated()) { // the file may grow into that range again
      notice.getOverwrittenList().forEach(this::omitIfUnused);
    }
    return true;
  }

  private synchronized void omitIfUnused(FileSpan changed) {
    if (changed.getBegin() >= usedEnd) {
      span = FileSpans.of(span.getBegin(), Math.min(span.getEnd(), changed.getBegin()));
    }
    if (changed.getEnd() <= usedBegin) {
      span = FileSpans.of(Math.max(span.getBegin(), changed.getEnd()), span.getEnd());
    }
  }

  synchronized Watch.Builder toMessage() {
    return Watch.newBuilder()
        .setSpan(span)
        .setGrowth(watchesGrowth)
        .setSync(wantsSync)
        .setNoUpdater(updaters.isEmpty());
  }
}
