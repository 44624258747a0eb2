package io.curvefs.e2e.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.ProcessLogs;
import io.curvefs.e2e.fixture.Shell;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.TimeUnit;

/** A real one-node Kubernetes cluster with the image of this build, in its own namespaces. */
final class KubernetesCluster {
  static final String SCRIPTS = "end-to-end/src/test/resources/kubernetes";
  private static final Duration TIMEOUT = Duration.ofMinutes(4);
  private static final Path CACHE =
      Path.of(
          Objects.requireNonNullElse(
              System.getenv("XDG_CACHE_HOME"), System.getProperty("user.home") + "/.cache"),
          "curvefs/kubernetes");

  private final Path directory;

  /** Exits when its standard input is closed, which includes the death of this JVM. */
  private final Process node;

  /** Starts the cluster in an empty directory. Call {@link #awaitReady} next. */
  KubernetesCluster(Path directory) throws IOException {
    this.directory = directory;
    Path scripts = Checkout.HOME.resolve(SCRIPTS);
    Shell.run(scripts.resolve("download"), CACHE).ok();
    String architecture = Shell.run("dpkg", "--print-architecture").ok().out().strip();
    Shell.run(
            Checkout.HOME.resolve("bin/package"),
            "--deb",
            architecture,
            "--out",
            directory.resolve("packages"))
        .ok();
    this.node =
        new ProcessBuilder(
                scripts.resolve("isolate").toString(), CACHE.toString(), directory.toString())
            .redirectErrorStream(true)
            .redirectOutput(directory.resolve("node.log").toFile())
            .start();
  }

  void awaitReady() {
    Await.until(
        "the node to become ready",
        TIMEOUT,
        () -> {
          String log = Files.readString(directory.resolve("node.log"));
          assertThat(node.isAlive()).as("the node is running: %s", log).isTrue();
          return log.lines().anyMatch("ready"::equals);
        });
  }

  /** Runs a bash script on the node, in the checkout. kubectl and helm are configured there. */
  Shell.Result tryRun(String script) {
    assertThat(node.isAlive()).as("the node is running").isTrue();
    String pid = Shell.bash(directory, "cat pid").strip();
    return Shell.run(
        "nsenter",
        "--all",
        "--target=" + pid,
        "env",
        "-iC/opt/checkout",
        "HOME=/root",
        "PATH=/usr/local/bin:/usr/sbin:/usr/bin",
        "timeout",
        "--verbose",
        TIMEOUT.toSeconds(),
        "bash",
        "-euo",
        "pipefail",
        "-c",
        script);
  }

  /** Returns the output of a script that must succeed. */
  String run(String script) {
    Shell.Result result = tryRun(script);
    assertThat(result.exit())
        .as("exit status of %s%n%s%s", script, result.out(), result.err())
        .isZero();
    return result.out().strip();
  }

  /** Repeats a command until it succeeds. */
  void await(String command) {
    run("set +o pipefail; until " + command + "; do sleep 1; done");
  }

  void apply(String manifest) {
    run("kubectl apply -f - <<'END'\n" + manifest + "END");
  }

  /** Stops the cluster. Its logs are kept if a test has failed. */
  void stop() throws IOException, InterruptedException {
    try {
      if (node.isAlive()) {
        tryRun(
            """
            tail -n +1 /var/log/pods/*/*/*.log > /opt/test/pods.log || true
            { kubectl get pods; kubectl events; } > /opt/test/events.log
            """);
      }
    } finally {
      node.getOutputStream().close();
      ProcessLogs.collect(directory);
    }
    assertThat(node.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS))
        .as("the node has stopped")
        .isTrue();
  }
}
