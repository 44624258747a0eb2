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

  /**
   * At entry 90, the digests are "a" for this replica, and "b" for both others, of which one may be
   * a copy. Its clock is far behind.
   */
  @ParameterizedTest
  @CsvSource({
    "0, 0, 80, DAMAGED",
    "0, 0, 90, DIFFERS",
    "0, 0, , DIFFERS",
    "50, 50, 0, DAMAGED",
    "50, 50, 49, DAMAGED",
    "50, 50, 50, DIFFERS",
    "50, 0, 80, DIFFERS",
    "0, 50, 80, DIFFERS"
  })
  void a_copy_from_after_the_difference_does_not_decide_it(
      long disputedHere, long disputedAtSource, Long copiedIndex, State expected) {
    ReplicaIntegrity.Builder copy =
        report('b', 0).toBuilder().clearCopiedIndex().setCopiedMillis(1);
    if (copiedIndex != null) {
      copy.setCopiedIndex(copiedIndex);
    }
    List<ReplicaIntegrity> others = List.of(report('b', disputedAtSource), copy.build());

    assertThat(CheckCoordinator.judge(report('a', disputedHere), others, 3)).isEqualTo(expected);
  }

  @ParameterizedTest
  @CsvSource({"0, a, 0", "0, ab, 90", "50, ab, 50", "50, a, 50", "50, aa, 0"})
  void a_difference_is_remembered_until_all_members_agree(long before, String others, long after) {
    List<ReplicaIntegrity> reports = others.chars().mapToObj(digest -> report(digest, 0)).toList();

    assertThat(CheckCoordinator.disputedIndex(report('a', before), reports, 3)).isEqualTo(after);
  }

  private static ReplicaIntegrity report(int digest, long disputedIndex) {
    return ReplicaIntegrity.newBuilder()
        .setCheckIndex(90)
        .setDigest(digest)
        .setCopiedIndex(0)
        .setDisputedIndex(disputedIndex)
        .build();
  }
}
