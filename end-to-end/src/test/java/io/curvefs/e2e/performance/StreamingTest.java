package io.curvefs.e2e.performance;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What large reads cost at the object store, through the kernel. */
@Timeout(600)
@Tag("extended")
class StreamingTest {
  private static final int MIB = 1 << 20;
  private static final int BLOCKS = 32;
  private static final String RECEIVED = "curvefs.s3.bytes.received";

  private static final int LARGE_SHARDS = 64;

  /**
   * Reads many files in turn, as the workers of a data loader do together, in requests of the size
   * of the kernel's read-ahead. It bypasses the page cache: the kernel would ask again for pages
   * that it has read ahead and then reclaimed.
   */
  private static final String STREAMS =
      """
      import os, sys
      root, count = sys.argv[1], int(sys.argv[2])
      files = [os.open('%s/shards/%d' % (root, i), os.O_RDONLY | os.O_DIRECT) for i in range(count)]
      total = 0
      while read := sum(len(os.read(fd, 512 << 10)) for fd in files): total += read
      print(total)
      """;

  private static final String MISSING_SHARDS =
      """
      import concurrent.futures, os, sys
      root, count, large = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
      data = os.urandom(8 << 20)
      def write(i):
          with open('%s/shards/%d' % (root, i), 'wb') as f: f.write(data if i < large else data[:2 << 20])
      list(concurrent.futures.ThreadPoolExecutor(8).map(write, range(len(os.listdir(root + '/shards')), count)))
      """;

  private static final String MAPPED =
      """
      import ctypes, mmap, random, sys, zlib
      with open(sys.argv[1], 'rb') as f, mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ) as m:
          ctypes.CDLL(None).mlockall(1 | 4)  # MCL_CURRENT | MCL_ONFAULT: mapped pages are not reclaimed
          tensors = list(range(0, len(m), 8 << 20))
          if sys.argv[2] == 'shuffled': random.Random(1).shuffle(tensors)
          if sys.argv[2] == 'backward': tensors.reverse()
          for tensor in tensors:
              steps = range(tensor, tensor + (8 << 20), 1 << 16)
              for at in steps if sys.argv[2] == 'forward' else reversed(steps): m[at]
          print(zlib.crc32(m))
      """;

  private static String fileSystem;
  private static Mount mount;
  private static String checksum;

  @BeforeAll
  static void write() {
    fileSystem = SharedCluster.newFileSystem(Storage.BUCKET);
    mount = SharedCluster.get().mount(fileSystem, "cache_size=0", "memory_budget=1G");
    Shell.bash(mount.root(), "head -c " + BLOCKS * 4 * MIB + " /dev/urandom > model; mkdir shards");
    checksum = Shell.run("python3", "-c", MAPPED, mount.path("model"), "forward").ok().out();
  }

  @ParameterizedTest
  @ValueSource(strings = {"memory_budget=1G", "memory_cache=96M"})
  void concurrent_streams_fetch_each_byte_once_within_the_memory_budget(String memory)
      throws IOException {
    readStreams(LARGE_SHARDS, memory);
  }

  @Tag("long")
  @ParameterizedTest
  @ValueSource(strings = {"memory_budget=1G", "memory_cache=96M"})
  void hundreds_of_streams_do_so_too(String memory) throws IOException {
    readStreams(512, memory);
  }

  private static void readStreams(int streams, String memory) throws IOException {
    Shell.run("python3", "-c", MISSING_SHARDS, mount.root(), streams, LARGE_SHARDS).ok();
    Mount reader =
        SharedCluster.get().mount(fileSystem, "cache_size=0", "write_buffer=16M", memory);
    long before = peakKibibytes(reader);
    long read =
        Long.parseLong(
            Shell.run("python3", "-c", STREAMS, reader.root(), streams).ok().out().strip());

    assertThat(read).isEqualTo((LARGE_SHARDS * 8L + (streams - LARGE_SHARDS) * 2L) * MIB);
    assertThat(reader.counted(RECEIVED))
        .isBetween((double) read, 1.1 * read + reader.reissuedBytesMax());
    double growth = (peakKibibytes(reader) - before) * 1024.0;
    assertThat(growth)
        .as("beside the heap, which may grow")
        .isLessThan(reader.counted("curvefs.buffer.bytes.max") + 160.0 * MIB);
    reader.unmount();
  }

  private static long peakKibibytes(Mount mount) throws IOException {
    return Files.readAllLines(Path.of("/proc/" + mount.pid() + "/status")).stream()
        .filter(line -> line.startsWith("VmHWM"))
        .mapToLong(line -> Long.parseLong(line.replaceAll("\\D", "")))
        .sum();
  }

  @Test
  void scattered_records_fetch_only_their_ranges_on_a_mount_with_a_disk_cache() {
    Mount cached = SharedCluster.get().mount(fileSystem);
    String records =
        """
        import random, sys
        places = [block * 16 + slot for block in range(int(sys.argv[2])) for slot in (1, 4, 7, 10, 13)]
        random.Random(1).shuffle(places)
        for place in places:
            with open(sys.argv[1], 'rb', buffering=0) as f:
                f.seek(place << 18)
                assert len(f.read(1 << 18)) == 1 << 18
        """;

    Shell.run("python3", "-c", records, cached.path("model"), BLOCKS).ok();

    double read = BLOCKS * 5.0 * MIB / 4;
    assertThat(cached.counted(RECEIVED)).isBetween(read, 1.1 * read + cached.reissuedBytesMax());
    cached.unmount();
  }

  @ParameterizedTest
  @ValueSource(strings = {"forward", "backward", "ascending", "shuffled"})
  void a_mapped_model_is_fetched_in_whole_blocks_ahead_of_its_page_faults(String order) {
    mount.dropCaches();
    double gets = mount.distinctGets();
    double bytes = mount.counted(RECEIVED) - mount.reissuedBytesMax();

    assertThat(Shell.run("python3", "-c", MAPPED, mount.path("model"), order).ok().out())
        .isEqualTo(checksum);

    // Until a run is recognised, its first megabyte is fetched in ranges of 64 KiB or more.
    assertThat(mount.distinctGets() - gets).isBetween((double) BLOCKS, BLOCKS + 48.0);
    assertThat(mount.counted(RECEIVED) - mount.reissuedBytesMax() - bytes)
        .isLessThanOrEqualTo(1.1 * BLOCKS * 4 * MIB);
  }
}
