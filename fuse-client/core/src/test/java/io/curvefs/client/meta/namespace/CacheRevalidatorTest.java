package io.curvefs.client.meta.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.namespace.CacheRevalidator.Segment;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import java.util.List;
import java.util.function.LongUnaryOperator;
import org.junit.jupiter.api.Test;

class CacheRevalidatorTest {
  @Test
  void partitions_share_a_segment_whether_they_were_numbered_from_their_base_or_their_start() {
    RaftGroupId group = new RaftGroupId(1);
    for (LongUnaryOperator origin :
        List.<LongUnaryOperator>of(
            partition -> InodeId.baseOf((int) partition),
            partition -> partition << InodeId.PARTITION_SHIFT)) {
      Segment segment = Segment.of(group, new InodeId(origin.applyAsLong(3) + 70_000));

      assertThat(segment.startIn(5)).isEqualTo(origin.applyAsLong(5) + 65_536);
      assertThat(segment.contains(new InodeId(origin.applyAsLong(5) + 70_000))).isTrue();
      assertThat(segment.contains(new InodeId(origin.applyAsLong(5) + 1))).isFalse();
    }
  }
}
