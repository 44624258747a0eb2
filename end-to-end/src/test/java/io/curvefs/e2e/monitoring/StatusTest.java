package io.curvefs.e2e.monitoring;

import static io.curvefs.localcluster.LocalClusterArguments.line;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Chromium;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Covers;
import io.curvefs.e2e.fixture.Daemon;
import io.curvefs.e2e.fixture.Memcached;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.curvefs.runtime.metrics.HttpListeners;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Runs {@code curvefs status} on a real cluster, first healthy and then with four faults. */
@Timeout(600)
@Tag("extended")
class StatusTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  @TempDir private Path directory;

  @Test
  @Covers("status")
  void the_text_and_the_page_show_the_usage_and_then_name_each_fault() throws Exception {
    Chromium browser = Chromium.find();
    try (Cluster cluster =
            new Cluster(
                3,
                List.of(
                    "--groups=2", "--session-lease-millis=8000", "--metadata-lease-millis=5000"));
        Memcached memcached = Memcached.start()) {
      cluster.createFileSystem("train", Cluster.NO_SMALL_WRITES);
      cluster.createFileSystem(Storage.VOLUME, "scratch");
      cluster.cacheCluster("add", "shared", memcached.address()).ok();
      cluster.cacheCluster("bind", "shared", "--fs", "train").ok();
      Mount mount = cluster.mount("train", "writeback");
      Files.write(mount.path("dataset"), new byte[3 << 20]);
      mount.awaitUploads();
      Shell.run(Checkout.CURVEFS, "warmup", "add", mount.path("dataset")).ok();
      cluster.run(List.of("quota", "set", "train", "/", "--bytes", "12M")).ok();
      Daemon serve =
          Daemon.start(
              directory.resolve("serve.log"),
              "The status is at",
              line("status", "--serve", "--meta", cluster.addresses()));
      try {
        String url = serve.log().replaceFirst("(?s).*(http://\\S+).*", "$1");
        awaitPage(url, "<h1>Healthy", "<td>25%", "1 mount, 3.0 MiB of");
        assertHealthy(cluster);
        assertThat(browser.load(url, directory.resolve("healthy")))
            .contains("Throughput", "replica leader", "class=\"host good\"", "3.0 MiB")
            .doesNotContain(Cluster.ACCESS_KEY, Cluster.SECRET_KEY);

        String healthy = fetch(url);

        cluster.s3().kill();
        Files.write(mount.path("checkpoint"), new byte[1 << 20]);
        cluster.fs("set", "train", "--backup-interval", "1s").ok();
        awaitPage(url, "the object store is unusable for ", mount.root().toString());
        mount.kill();
        mount.forget();
        memcached.kill();
        cluster.metaserver(3).kill();

        String[] faults = {
          "server 3 is down",
          "memcached on " + memcached.address() + " does not respond",
          "the backup of 'train' is late",
          "'train' lacks the write-back data of 1 file (at least 1.0 MiB)"
        };
        awaitPage(url, faults);
        Path file = Files.writeString(directory.resolve("status.html"), "an earlier page");
        Shell.Result status =
            awaitStatus(
                cluster,
                result -> Stream.of(faults).allMatch(unwrapped(result)::contains),
                "--html",
                file);
        assertThat(status.exit()).isEqualTo(1);
        assertThat(status.out().lines()).allMatch(line -> line.length() <= 100);
        assertThat(status.out()).contains("2 of 3 up");
        assertThat(Files.readString(file)).contains(faults).doesNotContain("refresh");
        assertThat(Shell.run("stat", "-c", "%a", file).ok().out()).isEqualTo("600\n");
        assertThat(
                showInTurn(browser, healthy.replace("<body>", "<body id=\"first\">"), fetch(url)))
            .contains("<body id=\"first\" class=\"stale\">", "<title>curvefs status: out of date")
            .containsPattern(">These figures are \\d+ s old")
            .doesNotContain("<h1>Healthy")
            .contains(faults)
            .contains("replica bad", "class=\"host bad\"")
            .doesNotContain(Cluster.ACCESS_KEY, Cluster.SECRET_KEY);
      } finally {
        serve.kill();
      }
    }
  }

  /** Returns what the browser shows after a server has sent one page, then another, then errors. */
  private String showInTurn(Chromium browser, String... pages) throws IOException {
    AtomicInteger requests = new AtomicInteger();
    HttpServer server = HttpListeners.bind(new HostPort("127.0.0.1", 0), "the test");
    server.createContext(
        "/page",
        exchange -> {
          try (exchange) {
            int turn = requests.getAndIncrement();
            boolean isLeft = turn < pages.length;
            HttpListeners.reply(
                exchange,
                isLeft ? 200 : 404,
                "text/html; charset=utf-8",
                isLeft ? pages[turn] : "gone");
          }
        });
    server.start();
    try {
      return browser.load(
          "http://127.0.0.1:" + server.getAddress().getPort() + "/page",
          directory.resolve("turns"),
          "--virtual-time-budget=30000");
    } finally {
      server.stop(0);
    }
  }

  private static String fetch(String url) {
    return Shell.run("curl", "-sSf", "--noproxy", "*", url).ok().out();
  }

  private static void assertHealthy(Cluster cluster) {
    JsonNode status =
        JsonMapper.shared()
            .readTree(awaitStatus(cluster, result -> result.exit() == 0, "--json").out());
    JsonNode train = named("train", status.get("file_systems"));

    assertThat(status.get("problems")).isEmpty();
    assertThat(train.get("fullest_quota_percent").asDouble()).isEqualTo(25);
    assertThat(named("scratch", status.get("file_systems")).at("/pool_sets/0/total_bytes").asLong())
        .isPositive();
    assertThat(status.at("/mounts/mounts").asInt()).isEqualTo(1);
    assertThat(status.at("/mounts/disk_cache/used_bytes").asLong()).isGreaterThanOrEqualTo(3 << 20);
    assertThat(status.at("/shared_caches/0/used_bytes").asLong()).isGreaterThanOrEqualTo(3 << 20);
    for (JsonNode usage :
        List.of(
            train,
            named("train", JsonMapper.shared().readTree(cluster.fs("list", "--json").ok().out())),
            JsonMapper.shared().readTree(cluster.fs("info", "train", "--json").ok().out()))) {
      assertThat(usage.get("used_bytes").asLong()).isEqualTo(3 << 20);
      assertThat(usage.get("used_inodes").asLong()).isEqualTo(2);
    }
  }

  /** Repeats the command, because it rightly reports an election that a busy host has caused. */
  private static Shell.Result awaitStatus(
      Cluster cluster, Predicate<Shell.Result> isExpected, Object... options) {
    AtomicReference<Shell.Result> latest = new AtomicReference<>();
    try {
      Await.until(
          "the expected status",
          TIMEOUT,
          () -> {
            latest.set(cluster.run(line("status", List.of(options))));
            return isExpected.test(latest.get());
          });
    } catch (AssertionError e) {
      throw new AssertionError("the last status was " + latest.get(), e);
    }
    return latest.get();
  }

  private static String unwrapped(Shell.Result status) {
    return status.out().replaceAll("\\s+", " ");
  }

  private static JsonNode named(String name, JsonNode list) {
    return list.valueStream()
        .filter(one -> one.get("name").asString().equals(name))
        .findFirst()
        .orElseThrow();
  }

  private static void awaitPage(String url, String... texts) {
    AtomicReference<String> page = new AtomicReference<>("");
    try {
      Await.until(
          "the page",
          TIMEOUT,
          () -> {
            page.set(fetch(url));
            return Stream.of(texts).allMatch(page.get()::contains);
          });
    } catch (AssertionError e) {
      throw new AssertionError(
          List.of(texts) + " are not all in " + page.get().replaceAll("(?s).*<body>", ""), e);
    }
  }
}
