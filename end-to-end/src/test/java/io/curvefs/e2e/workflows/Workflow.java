package io.curvefs.e2e.workflows;

import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.Shell;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;

/**
 * A row of the script's tables.
 *
 * @param traits the names of its true attributes, which the script explains, and of its fates
 */
record Workflow(String name, Set<String> traits) {
  static final Path SCRIPT =
      Checkout.HOME.resolve("end-to-end/src/test/resources/workflows/workflows.py");

  /** Returns the workflows that continue on another host after a failure. */
  static List<Workflow> onTwoHosts() {
    return list("two-hosts");
  }

  /** Returns the workflows that stay on one host. */
  static List<Workflow> onOneHost() {
    return list("one-host");
  }

  private static List<Workflow> list(String table) {
    return Shell.run("python3", "-IS", SCRIPT, table)
        .ok()
        .out()
        .lines()
        .map(line -> List.of(line.split(" ", -1)))
        .map(row -> new Workflow(row.get(0), Set.copyOf(row.subList(1, row.size()))))
        .toList();
  }

  boolean resumes() {
    return traits.contains("resumes");
  }

  boolean needsBucket() {
    return traits.contains("needs_bucket");
  }

  boolean holdsLock() {
    return traits.contains("holds_lock");
  }

  boolean hasSurvivor() {
    return traits.contains("has_survivor");
  }

  boolean runsWith(Fate fate) {
    return traits.contains(fate.name());
  }
}
