package io.curvefs.client.file.volume;

import io.curvefs.client.file.FileWriters;
import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSpan;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides whether the uncommitted data of one file on volumes must be dropped, because it would
 * replace another mount's newer data. Thread-safe.
 */
final class OvertakingCheck {
  private static final Logger log = LoggerFactory.getLogger(OvertakingCheck.class);

  private final VolumeMetadataClient meta;
  private final InodeId inode;
  private final BlockMapCache committed;
  private final ServedBytes served;

  private volatile FileWriters writers = FileWriters.ALIVE;

  /** The session of the oldest uncommitted write. */
  private volatile int firstSession;

  /** The data version up to which no other mount has followed an uncommitted write. */
  private volatile long ownVersion;

  /** The data version up to which no other mount has changed the ranges of stranded writes. */
  private volatile long untouchedVersion;

  /** The session of the first write since the buffer was last empty. */
  private volatile int bufferedSession;

  OvertakingCheck(
      VolumeMetadataClient meta, InodeId inode, BlockMapCache committed, ServedBytes served) {
    this.meta = meta;
    this.inode = inode;
    this.committed = committed;
    this.served = served;
  }

  void setWriters(FileWriters current) {
    writers = current;
  }

  /** Call it before a write to a file without uncommitted data. May send a request. */
  void beforeFirstWrite() throws ErrorCodeException {
    Attributes known = meta.lastSeen(inode);
    ownVersion = known == null ? committed.version().dataVersion() : known.dataVersion();
    firstSession = meta.latestSession();
  }

  /** Records a write to an empty buffer. */
  void onFirstBuffered() {
    bufferedSession = meta.latestSession();
  }

  /** Records the empty commit of the {@link OverwriteAnnouncer}. */
  void onAnnounced(long basedOn, Attributes after) {
    if (ownVersion == basedOn) {
      ownVersion = after.dataVersion();
    }
  }

  void onCommitted(Attributes after, boolean hasBuffered) {
    ownVersion = after.dataVersion();
    firstSession = hasBuffered ? bufferedSession : meta.latestSession();
  }

  /** Returns whether the data must be dropped, and logs why. */
  boolean isOvertaken(Supplier<List<FileSpan>> rangesAtFixedOffsets) throws ErrorCodeException {
    if (served.hasUnknownConflict()) {
      log.warn(
          "{}: the writes are dropped, because another host has written to the same range, and this mount no longer knows their earlier content",
          writers.describe(inode));
      return true;
    }
    boolean hasLostSession = firstSession != meta.latestSession();
    if (writers.areDead(hasLostSession)) {
      boolean isChanged = meta.attributes(inode).dataVersion() != ownVersion;
      if (isChanged) {
        writers.logDropped(inode);
      }
      return isChanged;
    }
    List<FileSpan> spans = hasLostSession ? rangesAtFixedOffsets.get() : List.of();
    if (spans.isEmpty()) {
      return false;
    }
    StrandedWrites stranded =
        new StrandedWrites(firstSession, Math.max(ownVersion, untouchedVersion), spans);
    OptionalLong now = meta.versionIfUntouched(inode, stranded);
    now.ifPresentOrElse(
        version -> untouchedVersion = version, () -> StrandedWrites.logDropped(inode, writers));
    return now.isEmpty();
  }
}
