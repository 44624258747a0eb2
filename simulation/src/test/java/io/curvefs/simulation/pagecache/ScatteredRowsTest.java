package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;
import static io.curvefs.simulation.pagecache.ScriptedHosts.filled;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.simulation.pagecache.ScriptedHosts.Host;
import io.curvefs.simulation.pagecache.ScriptedHosts.Storage;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Ranks fill alternate rows of a mapped array, in more ranges than their mounts can remember. */
@Tag("extended")
class ScatteredRowsTest {
  private static final int RANKS = 3;

  private static final int FEW_ROWS = RANKS * 80;

  /** More for each rank than a notice can list. */
  private static final int MANY_ROWS = RANKS * 400;

  private static final int UNALIGNED_ROW_BYTES = 10_000;

  private static final class Rank {
    final ScriptedHosts hosts;
    final int number;
    final int rows;
    final int rowBytes;
    final Host host;
    final Descriptor file;
    final Descriptor.Mapping array;

    Rank(ScriptedHosts hosts, int number, int rows, int rowBytes) throws Exception {
      this.hosts = hosts;
      this.number = number;
      this.rows = rows;
      this.rowBytes = rowBytes;
      host = hosts.add();
      hosts.makeBasesScarce(host);
      file = host.open(hosts.file, Flags.O_RDWR);
      if (number == 0) {
        file.ftruncate((long) rows * rowBytes);
      }
      array = file.mmap();
      hosts.settle();
    }

    /** Makes the mount forget the bases of all rows, because it knows of no other writer yet. */
    void writeRowsAlone() throws IOException {
      fill(9);
      array.msync();
    }

    void fill(int value) throws IOException {
      for (int row = number; row < rows; row += RANKS) {
        array.store((long) row * rowBytes, filled(value, rowBytes));
      }
    }

    /** The result is false after an error. */
    CompletableFuture<Boolean> startSync() {
      return hosts.cluster.start(
          host.mount().process(),
          () -> {
            try {
              array.msync();
              return true;
            } catch (IOException e) {
              return false;
            }
          });
    }

    long countWrongRows(Descriptor reader) throws IOException {
      long wrong = 0;
      for (int row = number; row < rows; row += RANKS) {
        byte[] stored = reader.pread((long) row * rowBytes, rowBytes);
        wrong += Arrays.equals(stored, filled(1 + number, rowBytes)) ? 0 : 1;
      }
      return wrong;
    }
  }

  private static List<Rank> start(ScriptedHosts hosts, int rows, int rowBytes) throws Exception {
    List<Rank> ranks = new ArrayList<>();
    for (int number = 0; number < RANKS; number++) {
      ranks.add(new Rank(hosts, number, rows, rowBytes));
    }
    return ranks;
  }

  /** Checks the rows of the ranks whose sync has succeeded, and returns their number. */
  private static int fillAndSync(ScriptedHosts hosts, List<Rank> ranks) throws Exception {
    for (Rank rank : ranks) {
      rank.fill(1 + rank.number);
    }
    List<CompletableFuture<Boolean>> syncs = ranks.stream().map(Rank::startSync).toList();
    List<Rank> synced = new ArrayList<>();
    for (Rank rank : ranks) {
      if (hosts.cluster.await(syncs.get(rank.number))) {
        synced.add(rank);
      }
    }
    hosts.settle();
    Descriptor reader = hosts.add().open(hosts.file, Flags.O_RDONLY);
    for (Rank rank : synced) {
      assertThat(rank.countWrongRows(reader)).as("wrong rows of rank " + rank.number).isZero();
    }
    return synced.size();
  }

  @ParameterizedTest
  @EnumSource(names = {"BUCKET", "VOLUME"})
  void hosts_that_know_of_each_other_merge_all_shared_pages(Storage storage) {
    ScriptedHosts.run(
        storage,
        false,
        hosts -> {
          List<Rank> ranks = start(hosts, FEW_ROWS, UNALIGNED_ROW_BYTES);
          for (Rank rank : ranks) {
            rank.file.pread(0, FEW_ROWS * UNALIGNED_ROW_BYTES);
          }
          for (Rank rank : ranks) {
            ScriptedHosts.writeAndSync(rank.file, 0, filled(7, 1));
          }
          assertThat(fillAndSync(hosts, ranks)).isEqualTo(RANKS);
        });
  }

  @ParameterizedTest
  @EnumSource
  @Tag("long")
  void a_shared_page_without_its_base_undoes_no_synced_row(Storage storage) {
    ScriptedHosts.run(
        storage,
        true,
        hosts -> {
          List<Rank> ranks = start(hosts, MANY_ROWS, UNALIGNED_ROW_BYTES);
          assertThat(fillAndSync(hosts, ranks)).isPositive();
        });
  }

  @ParameterizedTest
  @EnumSource
  @Tag("long")
  void rows_of_whole_pages_never_fail(Storage storage) {
    ScriptedHosts.run(
        storage,
        false,
        hosts -> {
          List<Rank> ranks = start(hosts, MANY_ROWS, PAGE);
          ranks.get(0).writeRowsAlone();
          assertThat(fillAndSync(hosts, ranks)).isEqualTo(RANKS);
        });
  }

  @ParameterizedTest
  @EnumSource(names = {"BUCKET", "VOLUME"})
  void a_sole_writer_keeps_its_pages_and_asks_nothing(Storage storage) {
    ScriptedHosts.run(
        storage,
        false,
        hosts -> {
          Rank only = new Rank(hosts, 0, FEW_ROWS, PAGE);
          only.writeRowsAlone();
          long reads = only.host.kernelReads();
          long questions = only.host.mount().requests("GET_INODES");

          only.fill(1);
          only.array.msync();

          assertThat(only.countWrongRows(only.file)).isZero();
          assertThat(only.host.kernelReads()).isEqualTo(reads);
          assertThat(only.host.mount().requests("GET_INODES")).isEqualTo(questions);
        });
  }

  @Test
  void a_distant_page_that_was_cached_before_the_open_is_kept_and_merged() {
    long distant = 5L << 30;
    ScriptedHosts.run(
        hosts -> {
          Host first = hosts.add();
          try (Descriptor filling = first.open(hosts.file, Flags.O_RDWR)) {
            filling.pwrite(distant, filled(1, PAGE));
          }
          hosts.settle();
          long reads = first.kernelReads();
          Descriptor.Mapping mine = first.open(hosts.file, Flags.O_RDWR).mmap();
          mine.store(distant, filled(2, 1));
          assertThat(first.kernelReads()).isEqualTo(reads);
          hosts.settle();

          Descriptor other = hosts.add().open(hosts.file, Flags.O_RDWR);
          ScriptedHosts.writeAndSync(other, distant + 1, filled(3, 1));
          mine.msync();

          assertThat(other.pread(distant, 3)).containsExactly(2, 3, 1);
        });
  }
}
