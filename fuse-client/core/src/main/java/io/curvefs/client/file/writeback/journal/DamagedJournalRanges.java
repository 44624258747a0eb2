package io.curvefs.client.file.writeback.journal;

import io.curvefs.proto.Extent;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Preserves journal data that cannot be committed, so that the operator can recover it. That is
 * data that is corrupt or unreadable, or whose file was lost in a recovery or rewritten by another
 * host. The affected segment may contain the only copy, so it is kept unchanged, with a note, until
 * the operator deletes it. Thread-safe.
 *
 * <p>The segment is kept as a hard link in {@code damaged/}, which needs no space on a full disk
 * and no reads from a failing one.
 */
final class DamagedJournalRanges {
  private static final Logger log = LoggerFactory.getLogger(DamagedJournalRanges.class);

  /** How often to check whether the operator has deleted notes. */
  private static final Duration RESCAN_INTERVAL = Duration.ofMinutes(1);

  private final JournalSegmentStore store;
  private final LongSupplier nanoTime;

  /** Segments that could not be set aside and therefore stay in the journal. */
  private final Set<Long> held = ConcurrentHashMap.newKeySet();

  /** The text of each note, by its name. */
  private final NavigableMap<String, String> notes = new ConcurrentSkipListMap<>();

  private long scannedAt;

  DamagedJournalRanges(JournalSegmentStore store, LongSupplier nanoTime) {
    this.store = store;
    this.nanoTime = nanoTime;
    scanNotes();
  }

  /** Returns the note for each damaged range that the operator has not deleted yet. */
  List<String> notes() {
    return List.copyOf(notes.values());
  }

  /** Periodically checks which notes have been deleted. Runs on the journal's thread. */
  void rescanIfDue() {
    if (!notes.isEmpty() && nanoTime.getAsLong() - scannedAt > RESCAN_INTERVAL.toNanos()) {
      scanNotes();
    }
  }

  private void scanNotes() {
    scannedAt = nanoTime.getAsLong();
    try {
      Set<String> before = Set.copyOf(notes.keySet());
      Map<String, String> found = store.notes();
      found.forEach((name, text) -> notes.put(name, text.lines().findFirst().orElse("")));
      before.stream().filter(name -> !found.containsKey(name)).forEach(notes::remove);
    } catch (IOException e) {
      log.warn("write-back journal {}: {}", store.name(), e.getMessage());
    }
  }

  /** Whether a segment must not be removed, although nothing in it is left to upload. */
  boolean holds(long segment) {
    return held.contains(segment);
  }

  /**
   * Sets aside the segment of an unreadable block.
   *
   * @throws IOException if that fails, in which case the journal still holds the only copy
   */
  void setAside(JournalState.StoredBlock stored) throws IOException {
    StagedBlock block = stored.block();
    int inChunk = block.extents().isEmpty() ? 0 : block.extents().get(0).getChunkOffset();
    long from = (long) block.chunk() * ChunkLayout.CHUNK_BYTES + inChunk;
    String kept = store.setAside(stored.segment());
    String source =
        String.format(
            Locale.ROOT,
            "if=%s iflag=skip_bytes,count_bytes skip=%d count=%d",
            kept,
            stored.contentAt(),
            block.id().length());
    boolean inOnePiece = block.extents().size() == 1;
    writeNote(
        kept,
        stored.contentAt(),
        String.format(
            Locale.ROOT,
            "bytes %d to %d of inode %s ('find DIR -inum %s' names the file) were damaged on"
                + " the disk of the write-back journal; reading them fails on all hosts until they"
                + " are rewritten. To recover the damaged copy, 'dd %s%s' %s. Then 'rm %s*'",
            from,
            block.fileEnd(),
            block.inode(),
            block.inode(),
            source,
            inOnePiece ? " bs=1M of=FILE oflag=seek_bytes seek=" + from + " conv=notrunc" : "",
            inOnePiece
                ? "writes it into the file"
                : "prints it as " + block.extents().size() + " consecutive extents",
            kept));
  }

  /**
   * Sets aside a segment with unreadable records, whose files cannot be identified.
   *
   * @param written when the preceding record was written; 0 if unknown
   */
  void setAside(long segment, long from, long to, Timestamp written) {
    try {
      String kept = store.setAside(segment);
      writeNote(
          kept,
          from,
          String.format(
              Locale.ROOT,
              "bytes %d to %d of %s, a segment of the write-back journal, were damaged on its"
                  + " disk. The data written there%s is not uploaded: look for files from that time"
                  + " that are empty or contain zeros. Then 'rm %s*'",
              from,
              to,
              kept,
              written.getSeconds() == 0
                  ? ""
                  : ", at " + Instant.ofEpochSecond(written.getSeconds()) + " or soon after,",
              kept));
    } catch (IOException e) {
      held.add(segment);
      log.error(
          "write-back journal {}: bytes {} to {} of segment {} are damaged; the segment"
              + " stays in place because it cannot be set aside: {}",
          store.name(),
          from,
          to,
          String.format(Locale.ROOT, "%016x", segment),
          e.getMessage());
    }
  }

  /**
   * Sets aside the segments with blocks of a file that will not be committed. The lines of the note
   * after the first are a script that extracts them. Synchronized, because files share segments.
   */
  synchronized void setAsideUnused(List<JournalState.StoredBlock> blocks, String cause) {
    JournalState.StoredBlock first = blocks.get(0);
    String problem =
        String.format(
            Locale.ROOT,
            "%d bytes written to inode %s at %s were not uploaded, because %s",
            blocks.stream().mapToLong(stored -> stored.block().id().length()).sum(),
            first.block().inode(),
            Instant.ofEpochSecond(first.block().staged().getSeconds()),
            cause);
    try {
      Map<Long, String> kept = new HashMap<>();
      StringBuilder script = new StringBuilder();
      for (JournalState.StoredBlock stored : blocks) {
        if (!kept.containsKey(stored.segment())) {
          kept.put(stored.segment(), store.setAside(stored.segment()));
        }
        appendCopyCommands(script, stored, Objects.requireNonNull(kept.get(stored.segment())));
      }
      String name = noteName(Objects.requireNonNull(kept.get(first.segment())), first.contentAt());
      String text =
          ("%s. 'tail -n +2 %s* | OUT=FILE sh' writes them into FILE. Empty that directory when"
                  + " you have saved all that you need")
              .formatted(problem, name);
      store.writeNote(name, text + script);
      report(name, text);
    } catch (IOException e) {
      blocks.forEach(stored -> held.add(stored.segment()));
      log.error(
          "{}. They cannot be set aside, so copy {} before the next mount: {}",
          problem,
          store.name(),
          e.getMessage());
    }
  }

  private static void appendCopyCommands(
      StringBuilder script, JournalState.StoredBlock stored, String segment) {
    StagedBlock block = stored.block();
    for (Extent extent : block.extents()) {
      script.append(
          String.format(
              Locale.ROOT,
              "%ndd if='%s' of=\"$OUT\" skip=%d count=%d seek=%d bs=1M conv=notrunc status=none"
                  + " iflag=skip_bytes,count_bytes oflag=seek_bytes",
              segment.replace("'", "'\\''"),
              stored.contentAt()
                  + extent.getSliceOffset()
                  - block.extents().get(0).getSliceOffset(),
              extent.getLength(),
              (long) block.chunk() * ChunkLayout.CHUNK_BYTES + extent.getChunkOffset()));
    }
  }

  private static String noteName(String kept, long at) {
    return kept + String.format(Locale.ROOT, ".%08d", at);
  }

  private void writeNote(String kept, long at, String text) throws IOException {
    String name = noteName(kept, at);
    store.writeNote(name, text);
    report(name, text);
  }

  private void report(String name, String text) {
    log.error("{}", text);
    notes.put(name, text);
  }
}
