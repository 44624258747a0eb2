package io.curvefs.e2e.workflows;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import java.util.List;

/**
 * A row of the script's table.
 *
 * @param resumes whether its job script runs {@code curvefs writeback resume} before a restart
 */
record Workflow(String name, boolean resumes, boolean needsBucket) {
  static final Path SCRIPT =
      Checkout.HOME.resolve("end-to-end/src/test/resources/workflows/workflows.py");

  static List<Workflow> all() {
    return Shell.run("python3", "-IS", SCRIPT)
        .ok()
        .out()
        .lines()
        .map(line -> line.split(" ", -1))
        .map(
            row -> new Workflow(row[0], Boolean.parseBoolean(row[1]), Boolean.parseBoolean(row[2])))
        .toList();
  }
}
