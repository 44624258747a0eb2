package io.curvefs.objectstore.s3;

import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.ObjectStoreMetrics.Verb;
import software.amazon.awssdk.core.interceptor.Context;
import software.amazon.awssdk.core.interceptor.ExecutionAttribute;
import software.amazon.awssdk.core.interceptor.ExecutionAttributes;
import software.amazon.awssdk.core.interceptor.ExecutionInterceptor;
import software.amazon.awssdk.core.interceptor.SdkExecutionAttribute;

/**
 * Counts and times each request that the SDK sends, except those that {@link S3HttpClient} counts.
 */
final class SdkMetricsInterceptor implements ExecutionInterceptor {
  /** The time at which the request was sent. */
  private static final ExecutionAttribute<Long> BEGUN = new ExecutionAttribute<>("curvefs.begun");

  private final ObjectStoreMetrics metrics;

  SdkMetricsInterceptor(ObjectStoreMetrics metrics) {
    this.metrics = metrics;
  }

  @Override
  public void beforeTransmission(
      Context.BeforeTransmission context, ExecutionAttributes attributes) {
    if (attributes.getAttribute(SdkExchange.ATTRIBUTE) == null) {
      metrics.request(verb(attributes));
      attributes.putAttribute(BEGUN, System.nanoTime());
    }
  }

  @Override
  public void afterExecution(Context.AfterExecution context, ExecutionAttributes attributes) {
    ended(attributes);
  }

  @Override
  public void onExecutionFailure(Context.FailedExecution context, ExecutionAttributes attributes) {
    ended(attributes);
  }

  private static Verb verb(ExecutionAttributes attributes) {
    return switch (attributes.getAttribute(SdkExecutionAttribute.OPERATION_NAME)) {
      case "DeleteObjects", "AbortMultipartUpload" -> Verb.DELETE;
      case "HeadObject" -> Verb.HEAD;
      default -> Verb.PUT;
    };
  }

  private void ended(ExecutionAttributes attributes) {
    Long begun = attributes.getAttribute(BEGUN);
    if (begun != null) { // it may have failed before anything was sent
      metrics.ended(verb(attributes), System.nanoTime() - begun);
    }
  }
}
