package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.ControlChannel;
import io.curvefs.proto.MountJob;
import io.curvefs.proto.MountJobPage;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class MountJobsTest {
  @Test
  void pages_fit_in_an_attribute_and_contain_each_job_once() {
    MountJob.Builder job = MountJob.newBuilder().setPath(ByteString.copyFrom(new byte[4096]));
    List<MountJob> jobs = IntStream.range(0, 100).mapToObj(i -> job.setId("" + i).build()).toList();

    List<MountJob> listed = new ArrayList<>();
    MountJobPage page;
    do {
      page = MountJobs.page(jobs, listed.isEmpty() ? "" : listed.get(listed.size() - 1).getId());
      assertThat(page.getSerializedSize()).isLessThan(ControlChannel.VALUE_BYTES_MAX);
      listed.addAll(page.getJobsList());
    } while (page.getMore());

    assertThat(listed).containsExactlyInAnyOrderElementsOf(jobs);
  }
}
