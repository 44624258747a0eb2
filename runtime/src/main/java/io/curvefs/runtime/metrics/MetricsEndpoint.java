package io.curvefs.runtime.metrics;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.curvefs.runtime.rpc.HostPort;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Supplier;

/**
 * Serves a process's meters at {@code http://HOST:PORT/metrics} in the Prometheus text format
 * 0.0.4, each with its {@linkplain MetricHelpTexts help} and the {@linkplain ProcessLabels labels
 * of the process}. One thread serves all requests; slow clients time out.
 */
public final class MetricsEndpoint implements AutoCloseable {
  private static final String PATH = "/metrics";
  private static final String TEXT_FORMAT = "text/plain; version=0.0.4; charset=utf-8";

  private final HttpServer server;
  private final HostPort address;
  private final ExecutorService thread;

  /** Produces the page for each request. It must return well within 5 s. */
  @FunctionalInterface
  public interface PageSource {
    String page() throws IOException;
  }

  private MetricsEndpoint(HttpServer server, HostPort address, ExecutorService thread) {
    this.server = server;
    this.address = address;
    this.thread = thread;
  }

  /**
   * Starts the endpoint.
   *
   * @param listen the listen address; port 0 selects a free port, which {@link #address} returns
   * @param option the option that specified the address, for error messages
   * @throws IOException with a one-line message that names the option and the fix
   */
  public static MetricsEndpoint start(
      HostPort listen, PrometheusMeterRegistry registry, String option) throws IOException {
    MetricsEndpoint endpoint = start(listen, () -> page(registry), option);
    Gauge.builder("curvefs.metrics.port", endpoint.address()::port).register(registry);
    return endpoint;
  }

  /** Starts an endpoint for metrics that are not in a registry of this process. */
  public static MetricsEndpoint start(HostPort listen, PageSource source, String option)
      throws IOException {
    HttpServer server = HttpListeners.bind(listen, option);
    ExecutorService thread =
        Executors.newSingleThreadExecutor(new DefaultThreadFactory("metrics", true));
    server.setExecutor(thread);
    server.createContext("/", exchange -> handle(exchange, source));
    server.start();
    int port = server.getAddress().getPort();
    return new MetricsEndpoint(server, new HostPort(listen.host(), port), thread);
  }

  /** Returns the page that an endpoint serves for a registry. */
  public static String page(PrometheusMeterRegistry registry) {
    return PrometheusPageDecorator.decorate(registry.scrape(), ProcessLabels.of(registry));
  }

  private static void handle(HttpExchange exchange, PageSource source) throws IOException {
    try (exchange) {
      if (!exchange.getRequestURI().getPath().equals(PATH)) {
        HttpListeners.reply(exchange, 404, "text/plain", "the metrics are at " + PATH + "\n");
      } else if (!exchange.getRequestMethod().equals("GET")) {
        HttpListeners.reply(
            exchange, 405, "text/plain", "metrics are read-only: use GET " + PATH + "\n");
      } else {
        HttpListeners.reply(exchange, 200, TEXT_FORMAT, source.page());
      }
    }
  }

  /** Also serves {@code /ready}: status 503 with the problem that the check returns, else 200. */
  public void serveReadiness(Supplier<Optional<String>> check) {
    server.createContext(
        "/ready",
        exchange -> {
          try (exchange) {
            Optional<String> problem = check.get();
            HttpListeners.reply(
                exchange,
                problem.isEmpty() ? 200 : 503,
                "text/plain",
                problem.orElse("ready") + "\n");
          }
        });
  }

  public HostPort address() {
    return address;
  }

  /** Returns the URL, for display and for scraping. */
  public String url() {
    return "http://" + address + PATH;
  }

  @Override
  public void close() {
    server.stop(0);
    thread.shutdownNow();
  }
}
