package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.MutateRequest;
import io.curvefs.runtime.metrics.MeterValues;
import io.curvefs.runtime.time.Scheduler;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class MetaRequestMetricsTest {
  @Test
  void a_renamed_operation_keeps_its_released_label() {
    MeterRegistry registry = new SimpleMeterRegistry();

    new MetaRequestMetrics(Scheduler.SYSTEM, registry)
        .send(
            MutateRequest.KindCase.SET_SECURITY_ATTRIBUTES,
            () -> CompletableFuture.completedFuture(""))
        .join();

    assertThat(MeterValues.of(registry))
        .containsEntry("curvefs.meta.requests{operation=SET_RIGHTS}", 1.0)
        .containsEntry("curvefs.meta.answers{operation=SET_RIGHTS}", 1.0);
  }
}
