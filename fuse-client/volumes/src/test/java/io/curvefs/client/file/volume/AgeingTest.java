package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.metaserver.space.FreeBlockAllocator;
import io.curvefs.metaserver.space.VolumePool;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.Reserve;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.IntPredicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * How many extents files have after a volume was filled several times over through a mount's
 * reservations. The same in every run.
 */
@Tag("extended")
class AgeingTest {
  private static final int GROUPS = 32;
  private static final int TURNS = 4;
  private static final int BLOCKS = GROUPS * VolumeLayout.GROUP_BLOCKS;

  /** From here on (1 MiB) a file is large. */
  private static final int LARGE = 256;

  private static final int BLOCKS_PER_GIB = 1 << 18;

  private static final VolumePool POOL = new VolumePool(1, "default");

  /** The blocks of a write-out: 8 MiB. */
  private static final int WRITE_OUT = 2048;

  /** The metaserver's side. */
  private record Space(
      Function<AllocationRequest, List<BlockRange>> allocate,
      Consumer<BlockRange> release,
      IntPredicate isScarce) {}

  /** Returns a mount's pool whose reservations go to the space. */
  private static ReservedBlockPool mount(Space space, AtomicLong nanos) {
    FakeVolumeMeta meta =
        new FakeVolumeMeta(0) {
          @Override
          public synchronized BlockGrant reserve(
              InodeId inode, String poolSet, int blocks, int blocksMin, long after, int run)
              throws ErrorCodeException {
            Reserve reserve =
                Reserve.newBuilder()
                    .setBlocks(blocks)
                    .setBlocksMin(blocksMin)
                    .setRunBlocks(run)
                    .build();
            List<BlockRange> ranges =
                space.allocate.apply(
                    new AllocationRequest(
                        blocks,
                        blocksMin,
                        after,
                        1024,
                        false,
                        AllocationRequest.runBlocksOf(reserve)));
            if (ranges.isEmpty()) {
              throw new ErrorCodeException(ErrorCode.ENOSPC);
            }
            return new BlockGrant(
                new SessionId(latestSession()), 1, ranges, space.isScarce.test(blocks));
          }

          @Override
          public synchronized void releaseBlocks(
              int group, SessionId session, long numberMax, List<BlockRange> ranges) {
            ranges.forEach(space.release);
          }
        };
    return new ReservedBlockPool(
        meta,
        1,
        POOL.poolSet(),
        Duration.ZERO,
        Runnable::run,
        () -> {},
        new SpaceWaitReporter(() -> Duration.ZERO, nanos::get),
        Scheduler.SYSTEM,
        nanos::get);
  }

  /**
   * What is done with it.
   *
   * @param full part of the volume that is in use; before more is written, files are removed at
   *     random
   * @param writers files that are written at once, a piece of one after a piece of another
   * @param piece blocks of a write call, at most
   */
  private record Workload(double full, int writers, int piece) {}

  private static final class AgedFile {
    final int blocks;
    final List<BlockRange> extents = new ArrayList<>();
    int written;

    AgedFile(int blocks) {
      this.blocks = blocks;
    }

    /** Does what write calls and the following write-out do. */
    void write(ReservedBlockPool pool, int inode, int count, int piece, boolean isLog)
        throws ErrorCodeException {
      InodeId id = new InodeId(inode + 2L);
      long after = written == 0 ? 0 : last().address() + last().count() - 1;
      for (int done = 0; done < count; ) {
        int some = Math.min(piece, count - done);
        done += pool.earmark(id, some, some, done == 0 ? after : 0, written + (long) done);
      }
      BlockPlacement placement = new BlockPlacement(id, written, count, after, isLog);
      pool.reserveRun(placement);
      pool.take(placement).ranges().forEach(this::add);
    }

    BlockRange last() {
      return extents.isEmpty() ? null : extents.get(extents.size() - 1);
    }

    void add(BlockRange range) {
      BlockRange last = last();
      if (last != null && last.isFollowedBy(range)) {
        extents.set(
            extents.size() - 1, new BlockRange(last.address(), last.count() + range.count()));
      } else {
        extents.add(range);
      }
      written += range.count();
    }
  }

  /** Gets its block groups one by one, as from the coordinator. */
  private static Space ours() {
    FreeBlockAllocator allocator = new FreeBlockAllocator(new NoRows());
    AtomicLong held = new AtomicLong();
    return new Space(
        request -> {
          if (allocator.free(POOL) < VolumeLayout.GROUP_BLOCKS / 2
              || allocator.hasOnlyGaps(POOL, request.runBlocks())) {
            if (held.get() == BLOCKS) {
              allocator.setExhausted(POOL, true);
            } else {
              allocator.hold(
                  POOL,
                  FakeVolumeMeta.VOLUME + held.getAndAdd(VolumeLayout.GROUP_BLOCKS),
                  VolumeLayout.GROUP_BLOCKS);
            }
          }
          return allocator.allocate(POOL, request);
        },
        range -> allocator.release(POOL.fileSystem(), List.of(range)),
        blocks -> allocator.isScarce(POOL, blocks));
  }

  private static final class NoRows implements RowView {
    @Override
    public byte[] get(byte[] key) {
      return null;
    }

    @Override
    public List<Row> scan(byte[] prefix, byte[] after, int limit) {
      return List.of();
    }

    @Override
    public Row lower(byte[] prefix, byte[] key) {
      return null;
    }
  }

  /** Nine of ten files are small; half of the space is of files from 64 to 512 MiB. */
  private static int size(SplittableRandom random) {
    double kind = random.nextDouble();
    if (kind < 0.9) {
      return between(1, LARGE, random);
    }
    return kind < 0.99 ? between(LARGE, 1 << 14, random) : between(1 << 14, 1 << 17, random);
  }

  private static int between(double from, double to, SplittableRandom random) {
    return (int) (from * Math.pow(to / from, random.nextDouble()));
  }

  /** Extents per GiB of large files. */
  private static double age(Space space, Workload workload) throws ErrorCodeException {
    AtomicLong nanos = new AtomicLong();
    ReservedBlockPool pool = mount(space, nanos);
    long used = 0;
    SplittableRandom random = new SplittableRandom(7);
    List<AgedFile> files = new ArrayList<>();
    AgedFile[] open = new AgedFile[workload.writers];
    for (long written = 0; written < (long) BLOCKS * TURNS; ) {
      int writer = random.nextInt(open.length);
      if (open[writer] == null) {
        open[writer] = new AgedFile(size(random));
      }
      AgedFile file = open[writer];
      int count = Math.min(WRITE_OUT, file.blocks - file.written);
      while (used + count > BLOCKS * workload.full && !files.isEmpty()) {
        AgedFile removed = remove(files, random);
        removed.extents.forEach(space.release);
        used -= removed.blocks;
      }
      file.write(pool, writer, count, workload.piece, false);
      if (nanos.addAndGet(10_000_000) % 1_000_000_000 == 0) {
        pool.releaseSpare(false);
      }
      used += count;
      written += count;
      if (file.written == file.blocks) {
        files.add(file);
        open[writer] = null;
      }
    }
    long extents = 0;
    long blocks = 0;
    for (AgedFile file : files) {
      if (file.blocks >= LARGE) {
        extents += file.extents.size();
        blocks += file.blocks;
      }
    }
    return (double) extents * BLOCKS_PER_GIB / blocks;
  }

  private static AgedFile remove(List<AgedFile> files, SplittableRandom random) {
    int index = random.nextInt(files.size());
    AgedFile last = files.remove(files.size() - 1);
    return index == files.size() ? last : files.set(index, last);
  }

  @ParameterizedTest
  @CsvSource({
    "0.7, 1, 65",
    "0.7, 8, 135",
    "0.9, 1, 100",
    "0.9, 8, 200",
    "0.97, 1, 200",
    "0.97, 8, 350"
  })
  void large_files_keep_few_extents(double full, int writers, int extentsPerGibMax)
      throws ErrorCodeException {
    assertThat(age(ours(), new Workload(full, writers, 32))).isLessThan(extentsPerGibMax);
  }

  private static AgedFile save(ReservedBlockPool pool, int blocks) throws ErrorCodeException {
    AgedFile file = new AgedFile(blocks);
    while (file.written < blocks) {
      file.write(pool, 0, Math.min(WRITE_OUT, blocks - file.written), 32, false);
    }
    return file;
  }

  @Test
  void small_files_fill_the_gaps_and_a_large_file_avoids_them() throws ErrorCodeException {
    Space space = ours();
    ReservedBlockPool pool = mount(space, new AtomicLong());
    List<BlockRange> gaps = new ArrayList<>();
    for (int i = 0; i < 500; i++) {
      gaps.addAll(save(pool, 98).extents);
      save(pool, 98);
    }
    gaps.forEach(space.release);
    pool.releaseSpare(true);

    assertThat(save(pool, BLOCKS_PER_GIB / 2).extents).hasSizeLessThanOrEqualTo(8);

    pool.releaseSpare(true);
    int filled = 0;
    for (int i = 0; i < 400; i++) {
      filled += gaps.containsAll(save(pool, 98).extents) ? 1 : 0;
    }
    assertThat(filled).isGreaterThan(380);
  }

  @Test
  void logs_that_grow_in_turn_get_ever_larger_extents_among_small_files()
      throws ErrorCodeException {
    ReservedBlockPool pool = mount(ours(), new AtomicLong());
    List<AgedFile> logs = Stream.generate(() -> new AgedFile(5000)).limit(8).toList();
    for (int block = 0; block < 5000; block++) {
      for (int i = 0; i < logs.size(); i++) {
        logs.get(i).write(pool, i + 1, 1, 1, true);
      }
      save(pool, 3);
    }
    assertThat(logs).allSatisfy(log -> assertThat(log.extents).hasSizeLessThanOrEqualTo(15));
  }
}
