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
  /**
   * Matches the colons that separate journal directories in a list. A path may contain colons too,
   * so only a colon after the UUID that ends a directory's name counts.
   */
  private static final Pattern SEPARATOR = Pattern.compile("(?<=/[0-9a-f-]{36}):");

  /** A journal gets no new files while another one has more than this many times its free space. */
  private static final int ROOM_RATIO_MAX = 4;

  /** A journal with this much free space gets new files, however much the others have. */
  private static final long AMPLE_ROOM_BYTES = 64L << 30;

  private final List<Journal> journals;
  private final boolean lacksJournal;

  /** The index of the journal at which the search for the next large file starts. */
  @GuardedBy("this")
  private int next;

  /**
   * Creates a set, and makes its journals share their limits.
   *
   * @param journals not empty; owned by the set
   * @param lacksJournal whether a journal that an earlier mount or worker has used is unavailable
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

  /**
   * Returns whether it is certain that nothing is left to commit: all journals of this mount are
   * available, and none contains a block.
   */
  public boolean isDrained() {
    return !lacksJournal && journals.stream().allMatch(journal -> journal.usage().blocks() == 0);
  }

  /**
   * Chooses the journal for a file, given its first block. Large files go to the least busy disks
   * in turn. A small file goes to the disk that its inode number selects, and so to the same one
   * each time, because each journal that writes to a file adds a watermark to its inode.
   *
   * @return null if all journals reject the block
   */
  public @Nullable Journal choose(NewBlock first) {
    List<Journal> candidates =
        withMostRoom(journals.stream().filter(journal -> journal.accepts(first)).toList());
    if (first.id().length() == SliceBlockId.BYTES_MAX) {
      return leastBusy(candidates);
    }
    long start = first.inode().value();
    for (int i = 0; i < journals.size(); i++) {
      Journal journal = journals.get(Math.floorMod(start + i, journals.size()));
      if (candidates.contains(journal)) {
        return journal;
      }
    }
    return null;
  }

  /**
   * Returns the journals that have enough free space compared with the others. A file cannot move
   * to another journal, so if it filled a small one, it would have to wait for the object store.
   */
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

  /**
   * Returns the combined usage of the journals. A lost journal is excluded from the totals, and is
   * listed as damage if it contains files.
   */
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

  /** Returns the directories in a string that {@link #name} has returned. */
  public static List<Path> directoriesIn(String name) {
    return Arrays.stream(SEPARATOR.split(name, -1)).map(Path::of).toList();
  }

  /**
   * Closes all journals. The first is closed last, so that a new mount that can lock the first
   * journal can lock all of them.
   */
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
