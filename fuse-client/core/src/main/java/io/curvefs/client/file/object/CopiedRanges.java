package io.curvefs.client.file.object;

import io.curvefs.client.file.WriteKind;
import io.curvefs.client.file.object.RangeMap.Part;
import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.FileSpan;
import io.curvefs.slice.FileSpans;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Applies the rules of {@link ServedExtents} to a file whose bases are copies, because its storage
 * does not keep overwritten data. The caller holds the copies. Not thread-safe.
 */
public final class CopiedRanges {
  /** Where the base of a written range is. */
  public enum Source {
    ZEROS,
    COPY,
    UNKNOWN
  }

  /**
   * A part of a write that may repeat served data.
   *
   * @param version the base includes all changes of other mounts up to this data version
   */
  public record BasedPart(long begin, long end, Source source, long version) {}

  private final ServedExtents served;

  /** The number of the write-out that takes each uncommitted write without a base, or else 0. */
  private RangeMap<Long> baseless = new RangeMap<>(0L);

  private long nextWriteOut = 1;

  /** The last write-out with a write that lacks its base and conflicts with another, or else 0. */
  private long conflictingWriteOut;

  /**
   * @param mountEntries counts the ranges of all files of the mount
   */
  public CopiedRanges(AtomicLong mountEntries) {
    served = new ServedExtents(mountEntries);
    served.setTracked(true);
  }

  /** Forgets the bases of all future writes. */
  public void clear() {
    served.clear();
  }

  /** Forgets the bases of future writes to a range. */
  public void forget(FileSpan span) {
    served.forget(span);
  }

  public void onOpenedAt(long version) {
    served.onOpenedAt(version);
  }

  /** See {@link io.curvefs.client.file.ServedData#inherit}. */
  public void onInherited(long pagesVersion) {
    served.onInherited(pagesVersion);
  }

  /** The kernel's pages include all changes of other mounts up to this data version, if not 0. */
  public long pagesVersion() {
    return served.pagesVersion();
  }

  public boolean hasTooManyBases() {
    return served.hasTooManyBases();
  }

  public void onPagesDropped(long version) {
    served.onPagesDropped(version);
  }

  public void onCopied(FileSpan span, long version) {
    served.onServed(span, WriteOrigin.copy(version), version);
  }

  public void onZeros(FileSpan span, long version) {
    served.onServed(span, WriteOrigin.zeros(version), version);
  }

  /** Records a write that the caller copies, and omits the parts that replace all their bytes. */
  public List<BasedPart> onWritten(long begin, long end, WriteKind kind) {
    List<BasedPart> parts = new ArrayList<>();
    for (Part<WriteOrigin> part : served.onCopyWritten(begin, end, kind)) {
      WriteOrigin base = part.value();
      if (!base.equals(WriteOrigin.NONE)) {
        parts.add(new BasedPart(part.begin(), part.end(), sourceOf(base), base.version()));
      }
    }
    return parts;
  }

  /**
   * Records appends at their provisional offset.
   *
   * @param shown where the kernel has cached them and the caller copies them; may be empty
   */
  public void onAppended(FileSpan span, FileSpan shown) {
    served.onCopyAppended(span, shown);
  }

  private static Source sourceOf(WriteOrigin base) {
    if (base.slice() == null) {
      return Source.UNKNOWN;
    }
    return base.equals(WriteOrigin.zeros(base.version())) ? Source.ZEROS : Source.COPY;
  }

  /** Records that a part of the last write is stored whole, because its base is not known. */
  public void onBaseMissing(long begin, long end) {
    baseless.put(begin, end, nextWriteOut);
    findConflicts(begin, end);
  }

  private void findConflicts(long begin, long end) {
    for (Part<Long> part : baseless.within(begin, end)) {
      if (part.value() > 0 && served.isOverwritten(part.begin(), part.end())) {
        conflictingWriteOut = Math.max(conflictingWriteOut, part.value());
      }
    }
  }

  /** Whether another mount has overwritten a range of an uncommitted write that lacks its base. */
  public boolean hasUnknownConflict() {
    return conflictingWriteOut > 0;
  }

  public void onWriteOut() {
    nextWriteOut++;
  }

  /** Records the commit of all writes before the last write-out. */
  public void onCommitted() {
    baseless.update(0, Long.MAX_VALUE, writeOut -> writeOut < nextWriteOut ? 0L : writeOut);
    conflictingWriteOut = conflictingWriteOut < nextWriteOut ? 0 : conflictingWriteOut;
  }

  public void onWritesLost() {
    baseless = new RangeMap<>(0L);
    conflictingWriteOut = 0;
    clear();
  }

  public void onChangedLocally(Attributes after) {
    served.onChangedLocally(after);
  }

  /** Whether only this mount has changed the file from one data version to another. */
  public boolean isUnchanged(long from, long to) {
    return from == to || (from < to && served.unchangedSince(from) == to);
  }

  public void onChangedElsewhere(FileSpan span, long version, boolean isCertain) {
    served.onChangedElsewhere(span, version, isCertain);
    if (isCertain && !FileSpans.isEmpty(span)) {
      findConflicts(span.getBegin(), span.getEnd());
    }
  }

  public void onOtherWriter() {
    served.onOtherWriter();
  }

  public boolean hasOtherWriter() {
    return served.hasOtherWriter();
  }

  public void onSyncedElsewhere() {
    served.onSyncedElsewhere();
  }

  /** Whether another mount may have changed a part of a range since its base. */
  public boolean mayBeChanged(long begin, long end) {
    return served.mayBeChanged(begin, end);
  }
}
