package io.curvefs.metaserver.integrity;

import static org.assertj.core.api.Assertions.assertThat;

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
}
