package io.curvefs.client.file.volume;

import static io.curvefs.client.file.volume.VolumeFixture.INODE;
import static io.curvefs.client.file.volume.VolumeFixture.filled;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class BlockMapCacheTest {
  private final VolumeFixture on = new VolumeFixture();
  private final BlockMapCache map =
      new BlockMapCache(on.meta, INODE, on.freshness, Scheduler.SYSTEM, on.nanos::get);

  @AfterEach
  void end() {
    on.close();
  }

  @Test
  void an_answer_that_was_asked_for_before_a_change_is_void() throws IOException {
    on.write(0, filled(8192, 1));
    on.file.flush();
    AtomicBoolean first = new AtomicBoolean(true);
    on.meta.whileAnswering =
        () -> {
          if (first.getAndSet(false)) {
            on.meta.truncate(INODE, 0); // the answer is on its way
            map.invalidate();
          }
        };
    assertThat(map.locate(0, 2).runs()).containsExactly(new BlockRun(0, 2, BlockRun.HOLE));
  }

  @Test
  void callers_that_know_the_same_new_version_do_not_void_the_answer() throws IOException {
    var unused = map.locate(0, 2);
    on.meta.truncate(INODE, 10);
    map.invalidateIfOlderThan(2);
    on.meta.takeRequests();
    on.meta.whileAnswering = () -> map.invalidateIfOlderThan(2);

    assertThat(map.locate(0, 2).version().length()).isEqualTo(10);
    assertThat(on.meta.takeRequests()).containsExactly("CHUNKS");
  }

  @Test
  void a_caller_that_knows_a_still_newer_version_voids_the_answer() throws IOException {
    on.meta.truncate(INODE, 10);
    map.invalidateIfOlderThan(2);
    on.meta.whileAnswering =
        () -> {
          on.meta.whileAnswering = () -> {};
          on.meta.truncate(INODE, 20);
          map.invalidateIfOlderThan(3);
        };

    assertThat(map.locate(0, 2).version().length()).isEqualTo(20);
  }

  @Test
  @Timeout(60)
  void concurrent_callers_share_one_request() throws Exception {
    List<FutureTask<BlockMapCache.BlockMapping>> others =
        Stream.generate(() -> new FutureTask<>(() -> map.locate(0, 2))).limit(20).toList();
    on.meta.whileAnswering =
        () -> {
          on.meta.whileAnswering = () -> {};
          for (Runnable other : others) {
            Thread thread = new Thread(other);
            thread.start();
            on.await(() -> !thread.isAlive() || thread.getState() == Thread.State.WAITING);
          }
        };

    BlockMapCache.BlockMapping first = map.locate(0, 2);

    for (FutureTask<BlockMapCache.BlockMapping> other : others) {
      assertThat(other.get()).isEqualTo(first);
    }
    assertThat(on.meta.takeRequests()).containsExactly("CHUNKS");
  }

  @Test
  void a_restore_ends_the_mappings_that_are_still_fresh() throws IOException {
    on.write(0, filled(8192, 1));
    on.file.flush();
    List<BlockRun> before = map.locate(0, 2).runs();
    on.meta.truncate(INODE, 0);
    assertThat(map.locate(0, 2).runs()).isEqualTo(before);

    on.meta.history = 5;

    assertThat(map.locate(0, 2).runs()).containsExactly(new BlockRun(0, 2, BlockRun.HOLE));
  }

  @Test
  void a_late_open_does_not_fill_an_empty_cache_that_a_reader_has_invalidated() throws IOException {
    on.write(0, filled(100, 1));
    on.file.flush();
    long requestedAt = on.nanos.get();
    Attributes opened = on.meta.attributes(INODE);
    FileChunks chunks =
        FileChunks.newBuilder()
            .addAllChunks(on.meta.chunks(INODE, 0, 1).getChunksList())
            .setChunksKnown(1)
            .build();
    on.write(100, filled(100, 2));
    on.file.flush();
    on.advance(Duration.ofMillis(1));

    map.invalidateIfOlderThan(on.meta.attributes(INODE).dataVersion());
    map.opened(opened, chunks, requestedAt);

    assertThat(map.locate(0, 1).validBytes()).as("later bytes read as zeros").isEqualTo(200);
  }

  @Test
  void a_commit_over_the_end_of_what_is_known_is_known_up_to_there() throws IOException {
    map.locate(0, 1); // chunks 0 to 15
    long boundary = 16L * BlockMapCache.CHUNK_BLOCKS;
    BlockRun run = new BlockRun(boundary - 2, 4, FakeVolumeMeta.VOLUME | 5);
    map.committed(
        Attributes.of(
            Inode.newBuilder()
                .setId(INODE.value())
                .setType(FileType.REGULAR)
                .setDataVersion(2)
                .build()),
        List.of(run));
    assertThat(map.locate(boundary - 2, boundary).runs())
        .containsExactly(run.part(boundary - 2, boundary));
  }

  @Test
  void the_length_is_of_the_version_that_the_blocks_are_of() throws IOException {
    on.write(0, filled(5000, 1));
    on.file.flush();
    assertThat(map.locate(0, 2).version()).isEqualTo(new BlockMapCache.FileVersion(2, 5000));
    on.meta.truncate(INODE, 10);
    assertThat(map.locate(0, 2).version()).isEqualTo(new BlockMapCache.FileVersion(2, 5000));
    map.invalidateIfOlderThan(3);
    assertThat(map.locate(0, 2).version()).isEqualTo(new BlockMapCache.FileVersion(3, 10));
  }
}
