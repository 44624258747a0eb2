package io.curvefs.runtime.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class RpcErrorsTest {
  @Test
  void a_refusal_is_handed_on_without_the_cost_of_a_stack_trace() {
    ErrorCodeException refusal = new ErrorCodeException(ErrorCode.ENOENT);

    Throwable arrived =
        CompletableFuture.completedFuture(1)
            .thenCompose(one -> RpcErrors.<Integer>failed(refusal))
            .thenApply(one -> one)
            .handle((one, failure) -> failure)
            .join();

    assertThat(arrived.getStackTrace()).isEmpty();
    assertThat(RpcErrors.unwrap(arrived)).isSameAs(refusal);
  }
}
