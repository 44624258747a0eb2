package io.curvefs.e2e.posix;

import io.curvefs.e2e.fixture.Concurrently;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.testing.TestSeed;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The long run of {@link AlternatingHosts}. {@link RandomAccessTest} has the short ones. */
@Tag("long")
class AlternatingHostsTest {
  private static final Duration LENGTH =
      Duration.ofMinutes(Long.getLong("curvefs.alternating.minutes", 10));

  @Test
  void files_that_two_hosts_keep_open_agree_with_a_model_on_each_kind_of_storage() {
    List<Mount[]> pairs =
        List.of(pair(Storage.BUCKET), pair(Storage.BUCKET, "writeback"), pair(Storage.VOLUME));
    Concurrently.forEach(pairs, Mount::mountAll);
    Concurrently.forEach(pairs, AlternatingHostsTest::alternate);
    Concurrently.forEach(pairs, Mount::unmountAll);
  }

  private static Mount[] pair(Storage storage, String... options) {
    String fileSystem = SharedCluster.newFileSystem(storage);
    return new Mount[] {
      SharedCluster.get().unmounted(fileSystem, options),
      SharedCluster.get().unmounted(fileSystem, options)
    };
  }

  private static void alternate(Mount[] pair) {
    long start = System.nanoTime();
    for (long seed = TestSeed.get(); System.nanoTime() - start < LENGTH.toNanos(); seed++) {
      AlternatingHosts.run(seed, 3_000, pair[0], pair[1]);
    }
  }
}
