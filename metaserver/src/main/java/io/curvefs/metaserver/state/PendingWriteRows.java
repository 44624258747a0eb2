package io.curvefs.metaserver.state;

import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.EnablePendingWrites;
import io.curvefs.proto.GetPendingAges;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.MarkSpan;
import io.curvefs.proto.PendingAge;
import io.curvefs.proto.PendingAges;
import io.curvefs.slice.PendingWrites;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * A group's index of the files with pending marks. Invariant: each such file has one row, under the
 * age of its oldest mark. The ages that it reports ignore {@link PendingWrites#DISCARDED} files.
 */
public record PendingWriteRows(RowView rows, int fileSystem) {
  private static final byte[] EMPTY_VALUE = new byte[0];

  /** Bounds the work of one call of {@link #ages}. The next call continues. */
  private static final int IGNORED_MAX = 10_000;

  private static final int FILES_PER_SCAN = 1024;

  /** Whether any group may have marks. It is true in all groups before the first mark is set. */
  public boolean isEnabled() {
    return rows.get(RowKeys.pendingWritesEnabled(fileSystem)) != null;
  }

  /** Returns index rows, the oldest first. */
  public List<Row> scan(byte @Nullable [] after, int max) {
    return rows.scan(RowKeys.pendingWrites(fileSystem), after, max);
  }

  /** Returns the files of index rows. The view must be a snapshot. */
  public List<Inode> files(List<Row> index) {
    NamespaceRows namespace = new NamespaceRows(rows, fileSystem);
    return index.stream()
        .map(row -> namespace.inode(new InodeId(RowKeys.inodeOfPendingWrite(row.key()))))
        .map(Objects::requireNonNull)
        .toList();
  }

  /** Returns the age of the oldest mark, or null if there is none. The view must be a snapshot. */
  public @Nullable PendingAge oldest() {
    return oldestAfter(null);
  }

  private @Nullable PendingAge oldestAfter(byte @Nullable [] after) {
    for (List<Row> next = scan(after, 1); !next.isEmpty(); next = scan(next.get(0).key(), 1)) {
      Inode file = files(next).get(0);
      if (!PendingWrites.isDiscarded(file)) {
        return PendingWrites.oldest(file).getAge();
      }
    }
    return null;
  }

  /**
   * Returns the range of the marks' ages. The view must be a snapshot.
   *
   * @param from a log index before which all marks are known to be ignored
   * @param ignoredUntil the time up to which marks are ignored, as in {@code PendingAge.time}
   */
  private PendingAges ages(long from, long ignoredUntil) {
    long applied =
        ByteBuffer.wrap(Objects.requireNonNull(rows.get(RowKeys.appliedIndex()))).getLong();
    PendingAges.Builder ages = PendingAges.newBuilder().setNewest(applied);
    byte[] after = RowKeys.pendingWrite(fileSystem, from, 0);
    for (int ignored = 0; ; ignored++) {
      List<Row> next = scan(after, 1);
      if (next.isEmpty()) {
        return ages.setOldest(applied + 1).build();
      }
      Inode file = files(next).get(0);
      PendingAge age = PendingWrites.oldest(file).getAge();
      boolean counts = age.getTime() > ignoredUntil && !PendingWrites.isDiscarded(file);
      if (counts || (ignored >= IGNORED_MAX && age.getIndex() > from)) {
        return ages.setOldest(age.getIndex()).build();
      }
      after = next.get(0).key();
    }
  }

  /** Serves a request. The view must be a snapshot. */
  public PendingAges describe(GetPendingAges ask, long nowMillis) {
    long ignoredUntil = nowMillis - ask.getLimitMillis();
    long overdueUntil = ignoredUntil + PendingWrites.CLOCK_SKEW_MILLIS;
    PendingAges.Builder ages = ages(ask.getFrom(), ignoredUntil).toBuilder();
    byte[] start = RowKeys.pendingWrite(fileSystem, ask.getFirst(), 0);
    PendingAge age = oldestAfter(start);
    if (age == null) {
      return ages.setFirst(ages.getNewest() + 1).build();
    }
    if (ask.getSpans()) {
      addSpans(ages, start, overdueUntil);
    }
    return ages.setFirst(age.getIndex()).setOverdue(age.getTime() <= overdueUntil).build();
  }

  private void addSpans(PendingAges.Builder ages, byte[] start, long overdueUntil) {
    Map<Integer, MarkSpan.Builder> linked = new HashMap<>();
    Map<Integer, MarkSpan.Builder> removed = new HashMap<>();
    List<Row> page = scan(start, FILES_PER_SCAN);
    while (!page.isEmpty()) {
      for (Inode file : files(page)) {
        if ((file.getNlink() == 0 && !file.hasTrashed()) || PendingWrites.isDiscarded(file)) {
          continue;
        }
        Map<Integer, MarkSpan.Builder> latest = file.hasTrashed() ? removed : linked;
        long time = PendingWrites.oldest(file).getAge().getTime();
        MarkSpan.Builder span = latest.get(file.getUid());
        if (span == null || time > span.getLast() + PendingWrites.CLOCK_SKEW_MILLIS) {
          span =
              ages.addSpansBuilder()
                  .setUid(file.getUid())
                  .setRemoved(file.hasTrashed())
                  .setFirst(time);
          latest.put(file.getUid(), span);
        }
        span.setFirst(Math.min(span.getFirst(), time))
            .setLast(Math.max(span.getLast(), Math.max(time, file.getTrashed().getTime())));
        span.setOverdue(span.getFirst() <= overdueUntil);
      }
      page = scan(page.get(page.size() - 1).key(), FILES_PER_SCAN);
    }
  }

  /** Returns the key of a file that has marks. */
  public static byte[] key(int fileSystem, InodeOrBuilder file) {
    return RowKeys.pendingWrite(
        fileSystem, PendingWrites.oldest(file).getAge().getIndex(), file.getId());
  }

  static void enable(WriteSet rows, int fileSystem) {
    rows.put(
        RowKeys.pendingWritesEnabled(fileSystem),
        EnablePendingWrites.newBuilder().setFileSystem(fileSystem));
  }

  static void add(WriteSet rows, int fileSystem, InodeOrBuilder file) {
    if (file.getPendingCount() > 0) {
      rows.put(key(fileSystem, file), EMPTY_VALUE);
    }
  }

  static void remove(WriteSet rows, int fileSystem, InodeOrBuilder file) {
    if (file.getPendingCount() > 0) {
      rows.delete(key(fileSystem, file));
    }
  }
}
