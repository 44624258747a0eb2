package io.curvefs.hadoop;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.io.PrintWriter;
import java.util.List;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.launcher.EngineFilter;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

/** Runs this module's tests for {@code HadoopTest}, which provides mounts and a mount namespace. */
final class MountedTestLauncher extends SummaryGeneratingListener {
  @Override
  public void executionFinished(TestIdentifier test, TestExecutionResult result) {
    super.executionFinished(test, result);
    if (test.isTest()) {
      System.out.println(
          result.getStatus()
              + " "
              + test.getDisplayName()
              + result.getThrowable().map(reason -> ": " + reason.getMessage()).orElse(""));
    }
  }

  public static void main(String[] arguments) {
    MountedTestLauncher listener = new MountedTestLauncher();
    // The root directory's suite removes the directory that the second mount shows.
    for (Class<?> tests : List.of(TwoMountsSuite.class, ContractSuites.class)) {
      LauncherFactory.create()
          .execute(
              LauncherDiscoveryRequestBuilder.request()
                  .selectors(selectClass(tests))
                  .filters(EngineFilter.includeEngines("junit-jupiter"))
                  .build(),
              listener);
      listener.getSummary().printFailuresTo(new PrintWriter(System.out, true, UTF_8), 12);
      if (listener.getSummary().getTotalFailureCount() > 0) {
        System.exit(1);
      }
    }
    System.exit(0);
  }
}
