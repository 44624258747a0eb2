package io.curvefs.e2e.monitoring;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Chromium;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URLDecoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Opens the page of a real {@code curvefs doctor --html} run in Chromium. */
@Timeout(300)
@Tag("extended")
class DoctorBrowserTest {
  private static final String SECRET = "hf_secret0123";

  /** Shows the page at a phone's width, measures it, and adds an image that its CSP must block. */
  private static final String INSPECTOR =
      """
      <!DOCTYPE html><link rel="icon" href="data:,">
      <script>
      function inspect(page) {
        const all = selector => [...page.querySelectorAll(selector)];
        const box = element => element.getBoundingClientRect();
        const width = page.documentElement.clientWidth;
        document.title = encodeURIComponent(JSON.stringify({
          path: page.getElementById('path').innerText,
          text: page.body.innerText,
          active: all('script, [src], [href]').length,
          overflow: page.documentElement.scrollWidth - width,
          clipped: all('text').filter(label => box(label).left < 0 || box(label).right > width).length,
          drawn: all('path').filter(path => box(path).width > 0).map(path => path.classList.value),
          fill: getComputedStyle(page.querySelector('.area.store')).fill,
          legend: getComputedStyle(page.querySelector('figure .key.store'), '::before').backgroundColor
        }));
        page.createElement('img').src = '/blocked';
        new Image().src = '/allowed';
      }
      </script>
      <iframe src="/page" width="360" onload="inspect(this.contentDocument)"></iframe>
      """;

  private final List<String> requests = new CopyOnWriteArrayList<>();

  @Test
  void the_page_draws_its_charts_on_a_phone_and_keeps_file_names_as_text(@TempDir Path directory)
      throws IOException {
    Chromium browser = Chromium.find();
    Mount mount =
        SharedCluster.get().mount(SharedCluster.newFileSystem(Storage.BUCKET), "cache_size=0");
    Path dataset = mount.path("</title><img src=x> &amp; \"`a`\" " + "long".repeat(30));
    Path file = directory.resolve("page.html");
    try {
      Path data = Files.write(Files.createDirectories(dataset).resolve("data"), new byte[8 << 20]);
      mount.dropCaches();
      Shell.run(
              Checkout.CURVEFS,
              "doctor",
              dataset,
              "--html",
              file,
              "--",
              "env",
              "TOKEN=" + SECRET,
              "dd",
              "if=" + data,
              "of=/dev/null",
              "bs=128k",
              "iflag=direct")
          .ok();
      assertThat(Shell.run("stat", "-c", "%a", file).ok().out()).isEqualTo("600\n");
    } finally {
      mount.unmount();
    }
    String page = Files.readString(file);

    JsonNode seen = inspect(page, browser, directory.resolve("profile"));

    assertThat(page).doesNotContain(SECRET);
    assertThat(seen.get("path").asString()).isEqualTo(dataset.toString());
    assertThat(seen.get("text").asString())
        .contains(
            "the bottleneck",
            "8.0 MiB",
            "Throughput by tier",
            "Latency by tier",
            "Requests in flight");
    assertThat(seen.get("drawn").toString()).contains("area store", "line store", "area requests");
    assertThat(seen.get("fill")).isEqualTo(seen.get("legend"));
    for (String count : List.of("active", "overflow", "clipped")) {
      assertThat(seen.get(count).asInt()).as(count).isZero();
    }
    assertThat(requests).containsExactly("/", "/page", "/allowed");
  }

  /** Uses HTTP, because a frame from a file is opaque to its parent. */
  private JsonNode inspect(String page, Chromium browser, Path profile) throws IOException {
    HttpServer server =
        HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext(
        "/",
        exchange -> {
          String path = exchange.getRequestURI().getPath();
          requests.add(path);
          byte[] body = (path.equals("/") ? INSPECTOR : page).getBytes(UTF_8);
          exchange.getResponseHeaders().set("Content-Type", "text/html");
          exchange.sendResponseHeaders(200, body.length);
          exchange.getResponseBody().write(body);
          exchange.close();
        });
    server.start();
    try {
      String document = browser.load("http://127.0.0.1:" + server.getAddress().getPort(), profile);
      assertThat(document).as("the inspector's result").contains("<title>");
      return JsonMapper.shared()
          .readTree(URLDecoder.decode(document.split("</?title>", -1)[1], UTF_8));
    } finally {
      server.stop(0);
    }
  }
}
