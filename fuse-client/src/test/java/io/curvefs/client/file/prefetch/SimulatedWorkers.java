package io.curvefs.client.file.prefetch;

import io.curvefs.cache.SimulatedTraffic;
import java.util.BitSet;
import java.util.SplittableRandom;
import java.util.stream.LongStream;

/**
 * Workers that divide a listing of small files among them, and read their ranges in order at uneven
 * speeds. The real {@link SiblingReadPredictor} decides what to prefetch.
 */
public final class SimulatedWorkers {
  public static final int FILES_AHEAD_MAX = SiblingReadPredictor.FILES_MAX;

  /** The heap of a mount on a large host. */
  private static final long HEAP_BYTES = 21L << 30;

  private static final int LISTING_PAGE = 1000;

  private final SiblingReadPredictor predictor =
      new SiblingReadPredictor(SiblingReadPredictor.namesMaxFor(HEAP_BYTES));
  private final BitSet downloaded = new BitSet();
  private final SimulatedTraffic traffic;
  private final int files;
  private final int fileBytes;

  /** Lists the files, whose inodes count from 1. Both numbers of files are multiples of 1,000. */
  public SimulatedWorkers(
      int files, int filesPerDirectory, int fileBytes, SimulatedTraffic traffic) {
    this.files = files;
    this.fileBytes = fileBytes;
    this.traffic = traffic;
    for (int first = 0; first < files; first += LISTING_PAGE) {
      long[] inodes = LongStream.rangeClosed(first + 1L, (long) first + LISTING_PAGE).toArray();
      predictor.listed(files + 1L + first / filesPerDirectory, first % filesPerDirectory, inodes);
    }
  }

  /** Reads all files, and returns how many were prefetched ahead of a worker on average. */
  public double read(int workers) {
    SplittableRandom random = new SplittableRandom(1);
    int share = files / workers;
    int[] done = new int[workers];
    int[] ahead = new int[workers];
    long aheadSum = 0;
    while (traffic.reads < (long) share * workers) {
      int worker = random.nextInt(workers);
      if (done[worker] == share) {
        continue;
      }
      int inode = worker * share + ++done[worker];
      traffic.reads++;
      traffic.readBytes += fileBytes;
      if (download(inode)) {
        traffic.misses++;
      } else {
        ahead[worker]--;
      }
      for (long next : predictor.onRead(inode, any -> fileBytes)) {
        if (download((int) next)) {
          ahead[(int) (next - 1) / share]++;
        }
      }
      aheadSum += ahead[worker];
    }
    return (double) aheadSum / traffic.reads;
  }

  /** Returns false if the file is already cached. */
  private boolean download(int inode) {
    if (downloaded.get(inode)) {
      return false;
    }
    downloaded.set(inode);
    traffic.countDownload(fileBytes);
    return true;
  }
}
