package io.curvefs.client.file.writeback.journal;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.List;
import java.util.OptionalLong;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Timeout;

/** Journals over a clock that moves by hand, and blocks to put into them. */
@Timeout(120)
abstract class JournalFixture {
  static final UUID FILE_SYSTEM = new UUID(0x1122334455667788L, 0x99aabbccddeeff00L);
  static final long BYTES_MAX = 64 << 20;
  static final long WRITER = 0x0807060504030201L;

  final AtomicLong now = new AtomicLong(1);
  int slices;

  static Timestamp at(long seconds) {
    return Timestamp.newBuilder().setSeconds(seconds).build();
  }

  Journal open(JournalSegmentStore store) throws IOException {
    return open(store, BYTES_MAX);
  }

  Journal open(JournalSegmentStore store, long bytesMax) throws IOException {
    return new Journal(
        store,
        FILE_SYSTEM,
        bytesMax,
        true,
        () -> at(7),
        now::get,
        () -> WRITER,
        Scheduler.SYSTEM,
        () -> {});
  }

  /** A block that was put into a journal. */
  @SuppressWarnings("ArrayRecordComponent") // puts are never compared
  record Put(long sequence, SliceBlockId id, byte[] bytes, CompletableFuture<Void> safe) {
    void await() {
      try {
        safe.get(60, TimeUnit.SECONDS);
      } catch (InterruptedException | ExecutionException | TimeoutException e) {
        throw new AssertionError(e);
      }
    }

    boolean isSafe() {
      return safe.isDone() && !safe.isCompletedExceptionally();
    }
  }

  Put put(Journal journal, long inode, byte[] bytes) {
    return put(journal, inode, bytes, 1);
  }

  Put put(Journal journal, long inode, byte[] bytes, int extents) {
    SliceBlockId id = new SliceBlockId(++slices, 0, bytes.length);
    Extent extent =
        Extent.newBuilder()
            .setLength(bytes.length)
            .setSlice(id.slice())
            .setSliceLength(bytes.length)
            .build();
    CompletableFuture<Void> safe = new CompletableFuture<>();
    OptionalLong sequence =
        journal.append(
            new NewBlock(
                new InodeId(inode),
                id,
                0,
                Collections.nCopies(extents, extent),
                bytes.length,
                at(slices),
                -1,
                -1,
                BlockPlacement.AT_OFFSET,
                -1,
                0),
            List.of(ByteBuffer.wrap(bytes)),
            failure -> {
              if (failure == null) {
                safe.complete(null);
              } else {
                safe.completeExceptionally(failure);
              }
            });
    return sequence.isEmpty() ? null : new Put(sequence.getAsLong(), id, bytes, safe);
  }

  static byte[] random(Random random, int length) {
    byte[] bytes = new byte[length];
    random.nextBytes(bytes);
    return bytes;
  }

  static CompletableFuture<Void> done(Journal journal, long inode, long upTo) {
    CompletableFuture<Void> safe = new CompletableFuture<>();
    journal.done(
        new InodeId(inode),
        upTo,
        failure -> {
          if (failure == null) {
            safe.complete(null);
          } else {
            safe.completeExceptionally(failure);
          }
        });
    return safe;
  }

  static byte[] content(Journal journal, SliceBlockId id) throws IOException {
    ByteBuffer into = ByteBuffer.allocate(id.length());
    assertThat(journal.read(id, 0, id.length(), List.of(into))).isTrue();
    assertThat(into.hasRemaining()).isFalse();
    return into.array();
  }

  /** Has what is put meanwhile be written and forced at once. */
  void inOneBatch(Journal journal, Runnable puts) throws InterruptedException {
    CountDownLatch held = new CountDownLatch(1);
    CountDownLatch go = new CountDownLatch(1);
    journal.done(
        new InodeId(1),
        0,
        failure -> {
          held.countDown();
          awaitUninterruptibly(go);
        });
    held.await();
    puts.run();
    go.countDown();
  }

  static void awaitUninterruptibly(CountDownLatch latch) {
    try {
      latch.await();
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }
}
