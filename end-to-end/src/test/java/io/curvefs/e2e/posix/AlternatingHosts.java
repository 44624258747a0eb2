package io.curvefs.e2e.posix;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import java.time.Duration;

/** Runs alternate.py: random operations on a file that two mounts keep open, against a model. */
final class AlternatingHosts {
  private static final Path PROGRAM =
      Checkout.HOME.resolve("end-to-end/src/test/resources/consistency/alternate.py");

  /** Keeps a run on a slow machine within the time limit of a command. */
  private static final Duration RUN_MAX = Duration.ofMinutes(1);

  private AlternatingHosts() {}

  /** Fails the test at the first result that differs from the model. */
  static void run(long seed, int steps, Mount first, Mount second) {
    String name = "alternating-" + first.root().getFileName() + "-" + seed;
    Shell.Result result =
        Shell.run(
            "python3",
            "-IS",
            PROGRAM,
            seed,
            steps,
            RUN_MAX.toSeconds(),
            first.path(name),
            second.path(name));
    System.out.print(first.root() + ": " + result.ok().out());
  }
}
