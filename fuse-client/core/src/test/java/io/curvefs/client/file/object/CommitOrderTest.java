package io.curvefs.client.file.object;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.file.object.CommitOrder.Request;
import io.curvefs.client.file.object.CommitOrder.Ticket;
import io.curvefs.id.InodeId;
import java.lang.reflect.Method;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;
import org.junit.jupiter.api.extension.RegisterExtension;

class CommitOrderTest {
  private final FileWriteLock lock = new FileWriteLock(null, new InodeId(7));
  private final CommitOrder order = new CommitOrder(lock);

  @RegisterExtension
  final InvocationInterceptor holdLock =
      new InvocationInterceptor() {
        @Override
        public void interceptTestMethod(
            Invocation<Void> test,
            ReflectiveInvocationContext<Method> method,
            ExtensionContext context)
            throws Throwable {
          synchronized (lock) {
            test.proceed();
          }
        }
      };

  private void assertRefuses(Request... requests) {
    for (Request request : requests) {
      assertThatThrownBy(() -> order.begin(request)).isInstanceOf(IllegalStateException.class);
    }
  }

  @Test
  void only_its_own_ticket_ends_a_request() {
    Ticket earlier = order.begin(Request.COMMIT);
    earlier.close();
    Ticket truncation = order.begin(Request.TRUNCATE);

    earlier.close();
    order.begin(Request.MARK).close();
    assertThatThrownBy(earlier::endInDoubt).isInstanceOf(IllegalStateException.class);
    assertRefuses(Request.COMMIT, Request.SET_ATTRIBUTES);

    truncation.close();
    assertThat(order.hasOpenRequest()).isFalse();
  }

  @Test
  void a_mark_may_overlap_a_commit_but_no_truncation_follows_it() {
    order.begin(Request.MARK);

    assertRefuses(Request.MARK, Request.TRUNCATE);
    assertThat(order.mayCommit()).isTrue();
  }

  @Test
  void a_commit_in_doubt_allows_only_marks_and_a_recovery_nothing() {
    order.begin(Request.COMMIT).endInDoubt();
    assertRefuses(Request.COMMIT, Request.SET_ATTRIBUTES, Request.TRUNCATE);
    assertThat(order.mayMark()).isTrue();

    order.endDoubt();
    order.beginRecovery();
    assertRefuses(Request.values());
  }
}
