package io.curvefs.cache.readahead;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;

/**
 * Fetches the rest of a file whose long runs jump back and forth, as when the tensors of a
 * checkpoint are loaded by name. A rank that needs only a few tensors begins in the same way, so
 * reading earns a budget, and the rest gets what the runs' own read-ahead leaves of it. A reader of
 * many parts is taken to need them all. Not thread-safe.
 */
final class ShuffledScan {
  private static final long BLOCK_BYTES = ReadAheadPlanner.BLOCK_BYTES;
  private static final int BUDGET_PER_BYTE_READ = 7;
  private static final int RUNS_MIN = 3;
  private static final long RUN_BYTES_MIN = 2L << 20;

  /** The budget no longer applies after this many runs, if they cover a fair part of the file. */
  private static final int MANY_RUNS = 16;

  private static final int FAIR_PART = 48;

  /** The blocks that were streamed or requested, for whichever reason. */
  private final BitSet fetched = new BitSet();

  private long bytesRead;
  private long bytesFetched;
  private int runs;
  private int guesses;
  private long lastStart;
  private boolean hasJumpedBack;

  /** Records a read that continued a sequential run. */
  void onRead(SequentialReadRun run, FileRange read) {
    bytesRead += read.length();
    charge(read);
    if (!run.isCounted && run.covered >= RUN_BYTES_MIN) {
      run.isCounted = true;
      runs++;
      hasJumpedBack |= run.start < lastStart;
      lastStart = run.start;
    }
  }

  /** Charges the budget for those blocks of a range that have not been fetched yet. */
  void charge(FileRange range) {
    for (int block = (int) (range.offset() / BLOCK_BYTES);
        block * BLOCK_BYTES < range.end();
        block++) {
      if (!fetched.get(block)) {
        fetched.set(block);
        bytesFetched += BLOCK_BYTES;
      }
    }
  }

  /**
   * Charges for the run that a jump is expected to begin, unless its block has been fetched. Each
   * run earns one such guess beyond the budget, because {@link #spend} leaves nothing for them.
   */
  boolean tryChargeJump(long offset, FileRange expected) {
    if (guesses >= runs || fetched.get((int) (offset / BLOCK_BYTES))) {
      return false;
    }
    guesses++;
    charge(expected);
    return true;
  }

  boolean isDetected() {
    return hasJumpedBack && runs >= RUNS_MIN;
  }

  /** Spends the budget on the first blocks that have not been fetched, and returns them. */
  List<FileRange> spend(long fileLength) {
    List<FileRange> blocks = new ArrayList<>();
    long covered = bytesRead + runs * SequentialReadRun.LONG_BYTES; // with the start of each run
    boolean needsAll = runs >= MANY_RUNS && covered >= fileLength / FAIR_PART;
    while (needsAll || bytesFetched + BLOCK_BYTES <= BUDGET_PER_BYTE_READ * bytesRead) {
      long offset = fetched.nextClearBit(0) * BLOCK_BYTES;
      if (offset >= fileLength) {
        break;
      }
      FileRange block = new FileRange(offset, Math.min(BLOCK_BYTES, fileLength - offset));
      charge(block);
      blocks.add(block);
    }
    return blocks;
  }
}
