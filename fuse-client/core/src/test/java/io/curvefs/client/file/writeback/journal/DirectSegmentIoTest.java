package io.curvefs.client.file.writeback.journal;

import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.id.InodeId;
import io.curvefs.proto.BlockPlacement;
import io.curvefs.proto.JournalBlock;
import io.curvefs.proto.JournalRecord;
import io.curvefs.runtime.io.ChecksummedBuffers;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DirectSegmentIoTest extends JournalFixture {
  private static final int MIB = 1 << 20;

  private final PagePool pool = new PagePool(32 * MIB);
  private final Random random = new Random(1);
  @TempDir private Path directory;

  private List<ByteBuffer> inPages(byte[] bytes) throws IOException {
    ByteBuffer source = ByteBuffer.wrap(bytes);
    PagedBytes.PageFiller copy =
        into -> {
          for (ByteBuffer page : into) {
            int count = page.remaining();
            page.put(bytes, source.position(), count);
            source.position(source.position() + count);
          }
        };
    return PagedBytes.fill(pool, bytes.length, Duration.ZERO, copy).buffers();
  }

  private static byte[] joined(List<ByteBuffer> buffers) {
    ByteBuffer all = ByteBuffer.allocate(buffers.stream().mapToInt(ByteBuffer::remaining).sum());
    buffers.forEach(buffer -> all.put(buffer.duplicate()));
    return all.array();
  }

  /** Journals blocks of these lengths in one batch, and verifies them after a restart. */
  private void journalAndReadBack(int... lengths) throws Exception {
    List<List<ByteBuffer>> contents = new ArrayList<>();
    for (int length : lengths) {
      contents.add(inPages(random(random, length)));
    }
    List<CompletableFuture<IOException>> failures = new ArrayList<>();
    try (Journal journal = open(JournalSegmentDirectory.open(directory), 1 << 30)) {
      inOneBatch(
          journal,
          () -> {
            for (int i = 0; i < lengths.length; i++) {
              SliceBlockId id = new SliceBlockId(i + 1, 0, lengths[i]);
              CompletableFuture<IOException> failure = new CompletableFuture<>();
              failures.add(failure);
              var block =
                  new NewBlock(
                      new InodeId(5),
                      id,
                      0,
                      List.of(),
                      0,
                      at(1),
                      -1,
                      -1,
                      BlockPlacement.AT_OFFSET,
                      -1,
                      0);
              assertThat(journal.append(block, contents.get(i), failure::complete)).isPresent();
            }
          });
      assertThat(failures).allMatch(failure -> failure.join() == null);
    }
    try (Journal journal = open(JournalSegmentDirectory.open(directory), 1 << 30)) {
      List<StagedBlock> blocks = journal.recovered();
      assertThat(blocks).hasSize(lengths.length);
      for (int i = 0; i < lengths.length; i++) {
        SliceBlockId id = blocks.get(i).id();
        List<ByteBuffer> read =
            PagedBytes.fill(
                    pool,
                    id.length(),
                    Duration.ZERO,
                    into -> assertThat(journal.read(id, 0, id.length(), into)).isTrue())
                .buffers();
        assertThat(joined(read)).isEqualTo(joined(contents.get(i)));
        assertThat(ChecksummedBuffers.copyOf(read).knownChecksums()).as("for the PUT").isNotNull();
      }
    }
  }

  @Test
  void aligned_and_unaligned_blocks_of_one_batch_are_recovered() throws Exception {
    journalAndReadBack(MIB, 7, 2 * MIB + 1, MIB + 4096, 4096, MIB, MIB, MIB - 1, 4 * MIB);
  }

  @Test
  void large_blocks_bypass_the_page_cache() throws Exception {
    assumeTrue(List.of("ext4", "xfs").contains(Files.getFileStore(directory).type()));
    List<ByteBuffer> content = inPages(random(random, 4 * MIB));
    SliceBlockId id = new SliceBlockId(1, 0, 4 * MIB);
    try (Journal journal = open(JournalSegmentDirectory.open(directory))) {
      CompletableFuture<IOException> failure = new CompletableFuture<>();
      var block =
          new NewBlock(
              new InodeId(5), id, 0, List.of(), 0, at(1), -1, -1, BlockPlacement.AT_OFFSET, -1, 0);
      assertThat(journal.append(block, content, failure::complete)).isPresent();
      assertThat(failure.join()).isNull();
      PagedBytes.fill(pool, 4 * MIB, Duration.ZERO, into -> journal.read(id, 0, 4 * MIB, into));

      try (FileChannel file = FileChannel.open(directory.resolve("0000000000000001.segment"))) {
        MappedByteBuffer mapped = file.map(FileChannel.MapMode.READ_ONLY, 0, file.size());
        assertThat(IntStream.range(1, 16).filter(i -> mapped.slice(i * MIB / 4, 1).isLoaded()))
            .isEmpty();
      }
    }
  }

  @Test
  void a_file_system_that_refuses_direct_io_gets_ordinary_io() throws IOException {
    Path file = directory.resolve("segment");
    byte[] bytes = random(random, MIB);
    JournalSegmentFile.ChannelOpener refusing =
        how -> {
          throw new IOException("Invalid argument");
        };
    try (JournalSegmentFile segment =
        new JournalSegmentFile(
            FileChannel.open(file, CREATE_NEW, WRITE), FileChannel.open(file), refusing)) {
      segment.append(inPages(bytes));

      PagedBytes read = PagedBytes.fill(pool, MIB, Duration.ZERO, into -> segment.read(0, into));
      assertThat(joined(read.buffers())).isEqualTo(bytes);
    }
  }

  @Test
  void large_content_is_aligned_wherever_its_frame_starts() throws IOException {
    JournalFormat format = new JournalFormat(FILE_SYSTEM, 1);
    JournalRecord record =
        JournalRecord.newBuilder().setBlock(JournalBlock.newBuilder().setInode(5)).build();
    for (int at = 0; at < JournalFormat.ALIGNMENT; at++) {
      ByteBuffer frame = format.frame(at, 1, 0, record, MIB, 0);

      assertThat((at + frame.remaining()) % JournalFormat.ALIGNMENT).isZero();
      assertThat(JournalRecord.parseFrom(frame.position(JournalFormat.FRAME_BYTES)).getBlock())
          .isEqualTo(record.getBlock());
    }
  }
}
