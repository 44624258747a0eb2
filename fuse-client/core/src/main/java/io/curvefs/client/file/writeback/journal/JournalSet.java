package io.curvefs.client.file.writeback.journal;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.writeback.journal.Journal.JournalUsage;
import io.curvefs.proto.HeldJournal;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * The write-back journals of a mount, one on each disk. They share the limits on memory and a fixed
 * limit on size. Otherwise they are as independent as those of different hosts: each has its own
 * thread, writer id and sequence numbers. Thread-safe.
 */
public final class JournalSet implements AutoCloseable {
  /** A colon that follows the UUID in which the name of a journal's directory ends. */
  private static final Pattern SEPARATOR = Pattern.compile("(?<=/[0-9a-f-]{36}):");

  /** A journal gets no new files while another has this many times its room. */
  private static final int ROOM_RATIO_MAX = 4;

  /** A journal with this much room takes files, however large the others are. */
  private static final long AMPLE_ROOM_BYTES = 64L << 30;

  private final List<Journal> journals;
  private final boolean lacksJournal;

  /** Where the search for the next large file starts. */
  @GuardedBy("this")
  private int next;

  /**
   * @param journals not empty; owned by the set
   * @param lacksJournal whether one that an earlier mount or worker has used is unavailable
   */
  public JournalSet(List<Journal> journals, boolean lacksJournal) {
    this.journals = List.copyOf(journals);
    this.lacksJournal = lacksJournal;
    for (Journal journal : journals) {
      journal.shareLimits(() -> loadExcept(journal));
    }
  }

  private JournalLoad loadExcept(Journal own) {
    JournalLoad sum = JournalLoad.NONE;
    for (Journal journal : journals) {
      sum = journal == own || journal.isLost() ? sum : sum.plus(journal.load());
    }
    return sum;
  }

  public List<Journal> all() {
    return journals;
  }

  public boolean lacksJournal() {
    return lacksJournal;
  }

  /** Whether no journal of this mount, available or not, can have anything left to commit. */
  public boolean isDrained() {
    return !lacksJournal && journals.stream().allMatch(journal -> journal.usage().blocks() == 0);
  }

  /**
   * Chooses the journal for a file from its first block. Large files take the least busy disks in
   * turn. A small one returns to the same disk, because each writer takes a watermark in its inode.
   *
   * @param spreads false to use later journals only if the earlier ones refuse the block
   * @return null if all refuse it
   */
  public @Nullable Journal choose(NewBlock first, boolean spreads) {
    List<Journal> candidates = journals.stream().filter(journal -> journal.accepts(first)).toList();
    if (spreads) {
      candidates = withMostRoom(candidates);
    }
    if (spreads && first.id().length() == SliceBlockId.BYTES_MAX) {
      return leastBusy(candidates);
    }
    long start = spreads ? first.inode().value() : 0;
    for (int i = 0; i < journals.size(); i++) {
      Journal journal = journals.get(Math.floorMod(start + i, journals.size()));
      if (candidates.contains(journal)) {
        return journal;
      }
    }
    return null;
  }

  /** A file cannot move, so it would wait for the object store once a small journal is full. */
  private static List<Journal> withMostRoom(List<Journal> accepting) {
    long[] rooms = accepting.stream().mapToLong(Journal::roomBytes).toArray();
    long roomMin =
        Math.min(AMPLE_ROOM_BYTES, Arrays.stream(rooms).max().orElse(0) / ROOM_RATIO_MAX);
    List<Journal> roomy = new ArrayList<>();
    for (int i = 0; i < rooms.length; i++) {
      if (rooms[i] >= roomMin) {
        roomy.add(accepting.get(i));
      } else {
        accepting.get(i).measureLater(); // an idle journal would never notice freed space
      }
    }
    return roomy;
  }

  private synchronized @Nullable Journal leastBusy(List<Journal> candidates) {
    Journal best = null;
    long blocksMin = Long.MAX_VALUE;
    for (int i = 0; i < journals.size(); i++) {
      Journal journal = journals.get((next + i) % journals.size());
      long blocks = journal.queuedBytes() / SliceBlockId.BYTES_MAX;
      if (blocks < blocksMin && candidates.contains(journal)) {
        best = journal;
        blocksMin = blocks;
      }
    }
    next = best == null ? next : journals.indexOf(best) + 1;
    return best;
  }

  /** See {@link Journal#held}. */
  public HeldJournal held() {
    HeldJournal.Builder held = HeldJournal.newBuilder();
    journals.forEach(journal -> held.mergeFrom(journal.held()));
    return held.build();
  }

  /** See {@link Journal#read}. */
  public boolean read(SliceBlockId id, int offset, int length, List<ByteBuffer> into)
      throws UnreadableException {
    for (Journal journal : journals) {
      if (journal.read(id, offset, length, into)) {
        return true;
      }
    }
    return false;
  }

  /** Returns what is left to upload. A lost journal counts only as damage. */
  public JournalUsage usage() {
    List<JournalUsage> parts = new ArrayList<>();
    List<String> damaged = new ArrayList<>();
    for (Journal journal : journals) {
      JournalUsage usage = journal.usage();
      damaged.addAll(usage.damaged());
      if (!journal.isLost()) {
        parts.add(usage);
      } else if (usage.files() > 0) {
        damaged.add(journal.describeLoss());
      }
    }
    LongStream limits = parts.stream().mapToLong(JournalUsage::storedBytesMax);
    return new JournalUsage(
        parts.stream().mapToInt(JournalUsage::files).sum(),
        parts.stream().mapToInt(JournalUsage::blocks).sum(),
        parts.stream().mapToLong(JournalUsage::bytes).sum(),
        parts.stream().mapToLong(JournalUsage::storedBytes).sum(),
        journals.get(0).followsDisk() ? limits.sum() : limits.max().orElse(0),
        parts.stream()
            .map(JournalUsage::oldest)
            .filter(Objects::nonNull)
            .min(Comparator.comparingLong(Timestamp::getSeconds))
            .orElse(null),
        damaged);
  }

  public List<String> names() {
    return journals.stream().map(Journal::name).toList();
  }

  /** Returns the locations, separated by colons. */
  public String name() {
    return String.join(":", names());
  }

  /** Reverses {@link #name}. */
  public static List<Path> directoriesIn(String name) {
    return Arrays.stream(SEPARATOR.split(name, -1)).map(Path::of).toList();
  }

  /** Closes the first journal last, so that a mount which can lock that one can lock all. */
  @Override
  public void close() throws IOException {
    IOException failure = null;
    for (int i = journals.size() - 1; i >= 0; i--) {
      try {
        journals.get(i).close();
      } catch (IOException e) {
        failure = e;
      }
    }
    if (failure != null) {
      throw failure;
    }
  }
}
