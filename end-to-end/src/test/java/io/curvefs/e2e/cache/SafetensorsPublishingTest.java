package io.curvefs.e2e.cache;

import static io.curvefs.e2e.fixture.InProcessCommand.curvefs;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Python;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.testing.TestSeed;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A trainer publishes weights with write-back, faster than it may upload them. */
@Tag("long")
@Timeout(900)
class SafetensorsPublishingTest {
  private static final int VERSIONS = 20;
  private static final Duration LONG = Duration.ofMinutes(2);
  private static final String FILE = "model.safetensors";
  private static final Path PACKAGES =
      Checkout.HOME.resolve("end-to-end/target/safetensors-packages");

  /** A version has 10 MB, and its length differs from that of the previous one. */
  private static final String PROGRAM =
      """
      import os, sys
      sys.path.insert(0, '%s')
      import numpy
      from safetensors.numpy import load_file, save_file
      def tensors(version):
          random = numpy.random.default_rng(version)
          layers = {f'layer{i}': random.random((600 + version, 512), 'float32') for i in range(8)}
          return {'version': numpy.array([version]), **layers}
      def load(path):
          loaded = load_file(path)
          version = int(loaded['version'][0])
          numpy.testing.assert_equal(loaded, tensors(version))
          return version
      """
          .formatted(PACKAGES);

  /** The version whose rename was started last. */
  private volatile int newest;

  /** Loads the file in a loop, until it has the last version. */
  private final class Loader implements AutoCloseable {
    private final Python python = new Python(PROGRAM);
    private final FutureTask<Integer> task = new FutureTask<>(this::run);
    private final Path file;
    private volatile int latest;
    private int versions;
    private int beforeUpload;

    Loader(Mount mount) {
      file = mount.path(FILE);
    }

    /** Returns the number of loads. */
    private int run() {
      int loads = 0;
      for (; latest < VERSIONS; loads++) {
        String answer = python.ask("load('%s')".formatted(file));
        assertThat(answer).as("the load after version %d", latest).containsOnlyDigits();
        int version = Integer.parseInt(answer);
        assertThat(version).isGreaterThanOrEqualTo(latest);
        if (version > latest) {
          String status = curvefs("writeback", "status", file).ok().out();
          beforeUpload += status.contains("uploading") && version == newest ? 1 : 0;
          versions++;
          latest = version;
        }
      }
      return loads;
    }

    @Override
    public void close() {
      python.close();
    }
  }

  @BeforeAll
  static void installPackages() {
    if (Files.notExists(PACKAGES.resolve("safetensors"))) {
      String numpy = "numpy>=1.24,<3";
      Shell.run("python3", "-m", "pip", "install", "--target", PACKAGES, numpy, "safetensors<1")
          .ok();
    }
  }

  @Test
  void every_load_has_the_tensors_of_one_version_while_memcached_is_emptied_and_killed()
      throws Exception {
    try (Cluster cluster = new Cluster(1);
        Memcached memcached = Memcached.start("-m", "256")) {
      cluster.cacheCluster("add", "shared", memcached.address()).ok();
      cluster.createFileSystem("models", "--cache-cluster", "shared");
      Mount trainer = cluster.unmounted("models", "writeback", "upload_limit=2M");
      Mount one = cluster.unmounted("models");
      Mount two = cluster.unmounted("models", "cache_size=0");
      Mount.mountAll(trainer, one, two);

      try (Loader first = new Loader(one);
          Loader second = new Loader(two)) {
        List<Loader> loaders = List.of(first, second);
        publishAll(trainer, memcached, loaders);
        for (Loader loader : loaders) {
          int loads = loader.task.get();
          System.out.printf(
              "%d loads of %d versions, %d of those before their upload%n",
              loads, loader.versions, loader.beforeUpload);
          assertThat(loader.beforeUpload).isGreaterThanOrEqualTo(VERSIONS / 4);
        }
      }
    }
  }

  private void publishAll(Mount trainer, Memcached memcached, List<Loader> loaders)
      throws InterruptedException {
    SplittableRandom random = new SplittableRandom(TestSeed.get());
    Path temporary = trainer.path(FILE + ".tmp");
    int flushes = 0;
    int kills = 0;
    try (Python python = new Python(PROGRAM)) {
      for (int version = 1; version <= VERSIONS; version++) {
        python.run("save_file(tensors(%d), '%s')".formatted(version, temporary));
        newest = version;
        python.run("os.rename('%s', '%s')".formatted(temporary, trainer.path(FILE)));
        if (version == 1) {
          loaders.forEach(loader -> new Thread(loader.task).start());
        }
        Thread.sleep(random.nextInt(200)); // the fault hits any phase of a load
        int fault = random.nextInt(6);
        if (fault < 2) {
          memcached.flush();
          flushes++;
        } else if (fault == 2) {
          memcached.kill();
          Thread.sleep(random.nextInt(2000));
          memcached.restart();
          kills++;
        }
        if (random.nextInt(4) > 0) { // otherwise the next version replaces one that is being loaded
          Await.until(
              "the loads of version " + version,
              LONG,
              () -> loaders.stream().allMatch(one -> one.latest == newest || one.task.isDone()));
        }
      }
    }
    System.out.printf("%d flushes and %d kills of memcached%n", flushes, kills);
  }
}
