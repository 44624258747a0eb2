package io.curvefs.client.meta.cache;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.cache.DirectoryListingCache.DirectoryRead;
import io.curvefs.client.pagecache.KernelCacheFixture;
import io.curvefs.id.InodeId;
import io.curvefs.posix.BirthTimes;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.Timestamp;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The memory that cached files take, and which of them stay when the cache is full. */
@Tag("extended")
class MetadataCacheSizeTest {
  private static final int ERA = 1_800_000_000;
  private static final int CAPACITY = 4_000;

  private final Random random = new Random(1);

  private static CacheFixture leased(int files) {
    CacheFixture fixture = new CacheFixture(Duration.ofSeconds(1), Duration.ZERO, files);
    fixture.now += Duration.ofDays(30).toNanos(); // times take more bytes in an old mount
    fixture.lease(1);
    return fixture;
  }

  private static InodeId id(int file) {
    return new InodeId((5L << InodeId.PARTITION_SHIFT) + file);
  }

  /** Names as in ImageNet. */
  private static ByteString name(int file) {
    return ByteString.copyFromUtf8("n01440764_" + (1_000_000 + file) + ".JPEG");
  }

  private Inode inode(int file) {
    int length = 50_000 + random.nextInt(100_000);
    return Inode.newBuilder()
        .setId(id(file).value())
        .setType(FileType.REGULAR)
        .setMode(0644)
        .setUid(1000)
        .setGid(1000)
        .setNlink(1)
        .setLength(length)
        .setAllocated(length)
        .setAtime(time())
        .setMtime(time())
        .setCtime(time())
        .setBirthNanos(BirthTimes.nanos(time().build()))
        .setVersion(((long) ERA << 20) + 3)
        .setDataVersion(((long) ERA << 20) + 2)
        .setGeneration(ERA)
        .build();
  }

  private Timestamp.Builder time() {
    return Timestamp.newBuilder().setSeconds(ERA).setNanos(random.nextInt(1_000_000_000));
  }

  private List<Integer> shuffled(int first, int count) {
    List<Integer> files = new ArrayList<>(IntStream.range(first, first + count).boxed().toList());
    Collections.shuffle(files, random);
    return files;
  }

  private static long usedHeap() {
    long least = Long.MAX_VALUE;
    for (int i = 0; i < 4; i++) { // the serial collector compacts fully only every fourth time
      System.gc();
      least =
          Math.min(least, Runtime.getRuntime().totalMemory() - Runtime.getRuntime().freeMemory());
    }
    return least;
  }

  @ParameterizedTest
  @ValueSource(ints = {1_000, 100_000})
  void a_listed_and_opened_file_takes_at_most_200_bytes(int filesPerDirectory) {
    assertThat(heapPerFile(filesPerDirectory, false)).isBetween(100L, 200L);
  }

  @Test
  void an_imported_file_takes_at_most_220_bytes() {
    assertThat(heapPerFile(1_000, true)).isBetween(100L, 220L);
  }

  private Inode importedInode(int file) {
    Timestamp modified = Timestamp.newBuilder().setSeconds(ERA - 1_000_000 - file).build();
    Inode.Builder inode = inode(file).toBuilder().setMtime(modified).setAtime(modified);
    inode.getExtrasBuilder().getImportedBuilder().setKeyHash(file + 1).setVersionHash(file + 1);
    return inode.build();
  }

  private FileChunks importedChunks(int file, long length) {
    byte[] md5 = new byte[16];
    random.nextBytes(md5);
    return CacheFixture.importedChunks(
        (long) ERA << 32 | file,
        ImportedObject.newBuilder()
            .setSource(ERA)
            .setKey("train/n0144" + file / 1_000 + "/" + name(file).toStringUtf8())
            .setSize(length)
            .setEtag(HexFormat.of().formatHex(md5))
            .build());
  }

  /**
   * Returns the median of three measurements. The whole heap is measured, so one of them can
   * include what a thread of an earlier test has released meanwhile.
   */
  private long heapPerFile(int filesPerDirectory, boolean imported) {
    return LongStream.generate(() -> measureHeapPerFile(filesPerDirectory, imported))
        .limit(3)
        .sorted()
        .toArray()[1];
  }

  private long measureHeapPerFile(int filesPerDirectory, boolean imported) {
    int files = 100_000;
    CacheFixture fixture = leased(imported ? files * 6 / 5 : files);
    MetadataCache cache = fixture.cache;
    KernelCacheFixture kernel = new KernelCacheFixture(files);
    for (int first = 0; first < files; first += 1_000) {
      InodeId directory = new InodeId(2 + first / filesPerDirectory);
      ByteString after = first % filesPerDirectory == 0 ? ByteString.EMPTY : name(first - 1);
      ReadReply.Builder page =
          ReadReply.newBuilder().setEnd((first + 1_000) % filesPerDirectory == 0);
      for (int file = first; file < first + 1_000; file++) {
        page.addEntries(
            CacheFixture.entry(name(file), imported ? importedInode(file) : inode(file)));
      }
      try (DirectoryRead read = fixture.names.beginPage(directory, after, false)) {
        cache.putPage(
            read,
            fixture.response(page),
            cache.newListing(),
            true,
            fixture.inodeCache.currentSequence());
      }
    }
    for (int file : shuffled(0, files)) {
      Attributes attributes = Attributes.of(imported ? importedInode(file) : inode(file));
      fixture.inodeCache.putFile(
          attributes,
          new InodeCache.FirstChunks(
              imported
                  ? importedChunks(file, attributes.length())
                  : CacheFixture.chunks((long) ERA << 32 | file, (int) attributes.length()),
              0),
          fixture.leases.stamp(CacheFixture.GROUP),
          fixture.inodeCache.currentSequence());
      kernel.read(attributes);
    }
    for (int file = 0; file < files; file++) {
      assertThat(isHit(fixture, new InodeId(2 + file / filesPerDirectory), file)).isTrue();
      assertThat(kernel.keepsPages(fixture.inodeCache.lastAttributes(id(file)))).isTrue();
    }

    long full = usedHeap();
    cache.invalidateAll();
    kernel.clear();
    long bytesPerFile = (full - usedHeap()) / files;
    assertThat(cache.bytes()).isZero();
    return bytesPerFile;
  }

  private static boolean isHit(CacheFixture fixture, InodeId directory, int file) {
    return fixture.names.find(directory, name(file)) != null
        && fixture.inodeCache.canOpen(id(file));
  }

  /** Opens the files in random order, and returns the number of hits. */
  private int epoch(CacheFixture fixture, int first, int count) {
    int hits = 0;
    for (int file : shuffled(first, count)) {
      InodeId directory = new InodeId(2 + file / 1_000);
      if (isHit(fixture, directory, file)) {
        hits++;
        continue;
      }
      ReadReply.Builder reply =
          ReadReply.newBuilder()
              .setDentry(CacheFixture.dentry(id(file).value()))
              .addInodes(inode(file))
              .addAllChunks(CacheFixture.chunks((long) ERA << 32 | file, 100_000).getChunksList())
              .setChunksKnown(1);
      try (DirectoryRead read = fixture.names.beginLookup(directory)) {
        fixture.cache.putLookup(
            read, name(file), fixture.response(reply), fixture.inodeCache.currentSequence(), 0);
      }
      assertThat(isHit(fixture, directory, file)).as("for the open that follows").isTrue();
    }
    return hits;
  }

  @ParameterizedTest
  @ValueSource(ints = {2, 5})
  void the_part_of_a_larger_dataset_that_fits_stays_cached(int ratio) {
    CacheFixture fixture = leased(CAPACITY);
    epoch(fixture, 0, ratio * CAPACITY);
    for (int i = 0; i < 3; i++) {
      assertThat(epoch(fixture, 0, ratio * CAPACITY)).isGreaterThan(CAPACITY * 9 / 10);
      assertThat(fixture.cache.bytes()).isLessThan(CAPACITY * 210L);
    }
  }

  @Test
  void a_new_dataset_replaces_one_that_is_no_longer_read() {
    CacheFixture fixture = leased(CAPACITY);
    epoch(fixture, 0, 2 * CAPACITY);
    int files = CAPACITY * 3 / 4;
    for (int i = 0; i < 5; i++) {
      epoch(fixture, 102_400, files);
    }
    assertThat(epoch(fixture, 102_400, files)).isEqualTo(files);
  }
}
