package io.curvefs.runtime.simulation;

import java.lang.reflect.Method;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;

/**
 * Runs a test and its {@code BeforeEach} methods in the driver of a simulation, which ends with the
 * test. Register it in an instance field.
 */
public final class InSimulation implements InvocationInterceptor, AfterEachCallback {
  private static final Duration SIMULATED_MAX = Duration.ofHours(2);

  private final Simulation simulation = new Simulation(1);

  public InSimulation() {
    simulation
        .driver()
        .after(SIMULATED_MAX)
        .execute(() -> simulation.fail("the test hangs\n" + simulation.describeBlockedTasks()));
  }

  public Simulation simulation() {
    return simulation;
  }

  @Override
  public void interceptBeforeEachMethod(
      Invocation<@Nullable Void> invocation,
      ReflectiveInvocationContext<Method> method,
      ExtensionContext context) {
    run(invocation);
  }

  @Override
  public void interceptTestMethod(
      Invocation<@Nullable Void> invocation,
      ReflectiveInvocationContext<Method> method,
      ExtensionContext context) {
    run(invocation);
  }

  @Override
  public void interceptTestTemplateMethod(
      Invocation<@Nullable Void> invocation,
      ReflectiveInvocationContext<Method> method,
      ExtensionContext context) {
    run(invocation);
  }

  private void run(Invocation<@Nullable Void> invocation) {
    simulation.run(
        () -> {
          try {
            invocation.proceed();
          } catch (Throwable failure) {
            simulation.fail(failure);
          }
        });
  }

  @Override
  public void afterEach(ExtensionContext context) {
    simulation.close();
  }
}
