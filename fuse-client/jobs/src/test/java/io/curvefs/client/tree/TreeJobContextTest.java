package io.curvefs.client.tree;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.job.JobReservation;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class TreeJobContextTest {
  private static void walk(TreeJobContext job, int depth, AtomicInteger running, AtomicInteger most)
      throws IOException {
    most.accumulateAndGet(running.incrementAndGet(), Math::max);
    job.count("visited", 1);
    do { // the first leaves wait until every thread has a task
      LockSupport.parkNanos(10_000);
    } while (depth == 0 && most.get() < job.workers());
    running.decrementAndGet();
    TaskGroup children = job.newGroup();
    for (int i = 0; i < 4 && depth > 0; i++) {
      children.run(() -> walk(job, depth - 1, running, most));
    }
    children.join();
  }

  @Test
  void nested_tasks_all_run_and_never_more_at_once_than_the_threads() throws IOException {
    TreeJobContext context = new TreeJobContext(JobCaller.ROOT, InodeId.ROOT, 3);
    AtomicInteger most = new AtomicInteger();
    context.run(job -> walk(job, 5, new AtomicInteger(), most));
    assertThat(context.status().getCountsMap()).containsEntry("visited", 1365L);
    assertThat(most.get()).isEqualTo(3);
  }

  @Test
  void the_first_failure_of_a_task_ends_the_job() {
    TreeJobContext context = new TreeJobContext(JobCaller.ROOT, InodeId.ROOT, 2);
    TreeJob failing =
        job -> {
          TaskGroup tasks = job.newGroup();
          tasks.run(
              () -> {
                throw new ErrorCodeException(ErrorCode.EDQUOT);
              });
          tasks.join();
        };
    assertThatThrownBy(() -> context.run(failing)).isInstanceOf(TreeJobException.class);
    assertThat(context.status().getFailure().getErrno()).isEqualTo(ErrorCode.EDQUOT.code());
  }

  @Test
  void a_job_whose_command_is_gone_stops_waiting_for_input() {
    TreeJobContext context =
        new TreeJobContext(JobCaller.ROOT, InodeId.ROOT, 1, JobReservation.unlimited(), () -> true);
    assertThatThrownBy(() -> context.run(job -> job.count("read", job.input().read())))
        .hasMessage("interrupted");
  }

  @Test
  void every_status_fits_in_an_xattr_and_the_last_comes_after_all_reports() throws IOException {
    TreeJobContext context = new TreeJobContext(JobCaller.ROOT, InodeId.ROOT, 1);
    ByteString path = ByteString.copyFromUtf8("x".repeat(100_000));
    context.run(job -> IntStream.range(0, 100).forEach(i -> job.skip(path, ErrorCode.EACCES, "")));
    int reported = 0;
    TreeStatus status;
    do {
      status = context.status();
      assertThat(status.getSerializedSize()).isLessThan(64 << 10);
      reported += status.getSkippedCount();
    } while (!status.getDone());
    assertThat(reported).isEqualTo(100);
  }
}
