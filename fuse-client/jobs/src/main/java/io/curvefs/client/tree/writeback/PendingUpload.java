package io.curvefs.client.tree.writeback;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JournaledData;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.proto.Inode;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.PendingFile;
import io.curvefs.proto.PendingWrite;
import io.curvefs.slice.PendingWrites;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * A file with data that was not uploaded when a job found it.
 *
 * @param marks the marks that it had then, and whose data is still not committed
 * @param lost those of them whose journal no mount holds
 * @param own its data in this mount's journal, if any
 */
record PendingUpload(
    ByteString path,
    Inode inode,
    List<PendingWrite> marks,
    List<PendingWrite> lost,
    @Nullable JournaledData own) {
  boolean isLost() {
    return !lost.isEmpty();
  }

  List<String> names() {
    return FileNameCodec.names(path).stream().map(FileNameCodec::of).toList();
  }

  List<String> namesBelow(EntryVersion directory) {
    return names().stream().skip(directory.path().chars().filter(c -> c == '/').count()).toList();
  }

  /** Returns the time of its oldest lost mark. */
  long lostMillis() {
    return lost.stream().mapToLong(mark -> mark.getAge().getTime()).min().orElseThrow();
  }

  /** Returns an estimate of the heap that this object takes. */
  int heapBytes() {
    return 1024 + path.size() + inode.getSerializedSize();
  }

  boolean isPending() {
    return !marks.isEmpty() || (own != null && own.isPending().getAsBoolean());
  }

  List<JournalMark> awaited() {
    return PendingWrites.marks(Inode.newBuilder().addAllPending(marks));
  }

  long length() {
    long marked = marks.stream().mapToLong(PendingWrite::getLength).max().orElse(0);
    return Math.max(Math.max(inode.getLength(), marked), own == null ? 0 : own.length());
  }

  /**
   * Returns the state in a later version of the inode.
   *
   * @param now null if the file no longer exists
   */
  PendingUpload updated(@Nullable Inode now, Set<Long> lostWriters) {
    if (now == null) {
      return new PendingUpload(path, inode, List.of(), List.of(), null);
    }
    List<Long> writers =
        PendingWrites.outstanding(now, awaited()).stream().map(PendingWrite::getWriter).toList();
    List<PendingWrite> left =
        marks.stream().filter(mark -> writers.contains(mark.getWriter())).toList();
    return new PendingUpload(
        path,
        now,
        left,
        left.stream().filter(mark -> lostWriters.contains(mark.getWriter())).toList(),
        own);
  }

  PendingFile.Builder describe(String ownHost) {
    Set<String> hosts = new TreeSet<>();
    (isLost() ? lost : marks).forEach(mark -> hosts.add(mark.getHost()));
    if (own != null && !isLost()) {
      hosts.add(ownHost);
    }
    hosts.remove("");
    return PendingFile.newBuilder()
        .setPath(path)
        .setLength(length())
        .setCommittedLength(inode.getLength())
        .setCommittedBytes(inode.getAllocated())
        .addAllHosts(hosts)
        .setRemoved(inode.hasTrashed())
        .setLost(isLost());
  }
}
