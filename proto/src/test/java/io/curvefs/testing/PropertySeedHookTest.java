package io.curvefs.testing;

import static org.assertj.core.api.Assertions.assertThat;

import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.lifecycle.AddLifecycleHook;
import net.jqwik.api.lifecycle.AroundPropertyHook;
import net.jqwik.api.lifecycle.PropertyExecutionResult;
import net.jqwik.api.lifecycle.PropertyExecutor;
import net.jqwik.api.lifecycle.PropertyLifecycleContext;

class PropertySeedHookTest {
  @Property(tries = 1)
  @AddLifecycleHook(SeedCheck.class)
  void a_property_runs_with_the_shared_seed(@ForAll long unused) {}

  static final class SeedCheck implements AroundPropertyHook {
    @Override
    public PropertyExecutionResult aroundProperty(
        PropertyLifecycleContext context, PropertyExecutor property) throws Throwable {
      PropertyExecutionResult result = property.execute();
      assertThat(result.seed()).contains(Long.toString(TestSeed.get()));
      return result;
    }
  }
}
