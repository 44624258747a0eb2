package io.curvefs.metaserver.integrity;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaIntegrity.State;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class CheckCoordinatorTest {
  /** Each letter is the digest of another member. This replica has the digest "a". */
  @ParameterizedTest
  @CsvSource({
    "1, '', AGREES",
    "2, b, DIFFERS",
    "3, '', VERIFIED",
    "3, a, AGREES",
    "3, ab, AGREES",
    "3, b, DIFFERS",
    "3, bc, DIFFERS",
    "3, bb, DAMAGED",
    "4, abb, DIFFERS",
    "5, a, VERIFIED",
    "5, bb, DIFFERS",
    "5, abbb, DAMAGED"
  })
  void only_a_majority_of_all_members_decides(int members, String others, State expected) {
    List<Long> digests = others.chars().mapToObj(letter -> (long) letter).toList();

    assertThat(CheckCoordinator.compare('a', digests, members)).isEqualTo(expected);
  }

  /** The digests are "a" for this replica, and "b" for both others, of which one may be a copy. */
  @ParameterizedTest
  @CsvSource({"0, 2000, DAMAGED", "1000, 0, DAMAGED", "1000, 500, DAMAGED", "1000, 2000, DIFFERS"})
  void a_copy_from_after_the_difference_does_not_decide_it(
      long differsMillis, long copiedMillis, State expected) {
    ReplicaIntegrity own =
        ReplicaIntegrity.newBuilder().setDigest('a').setDiffersMillis(differsMillis).build();
    ReplicaIntegrity source = ReplicaIntegrity.newBuilder().setDigest('b').build();
    ReplicaIntegrity copy = source.toBuilder().setCopiedMillis(copiedMillis).build();

    assertThat(CheckCoordinator.judge(own, List.of(source, copy), 3)).isEqualTo(expected);
  }
}
