package io.curvefs.client.file.volume;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.SessionId;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class InheritedReservationsTest {
  private static final int GROUP = 3;
  private static final SessionId SESSION = new SessionId(9);

  private MountState state = MountState.inMemory();
  private InheritedReservations worker = new InheritedReservations(state);

  private void crash() {
    state = state.afterCrash();
    worker = new InheritedReservations(state);
  }

  private void receive(long number) {
    worker.endRequest(
        GROUP, new VolumeMetadataClient.BlockGrant(SESSION, number, List.of(), false));
  }

  private void reserve(long number) {
    worker.beginRequest(GROUP);
    receive(number);
  }

  /** Returns the grant numbers up to which blocks are returned. */
  private List<Long> returned() {
    List<Long> numbers = new ArrayList<>();
    worker.releaseDue(
        (group, session, numberMax) -> {
          assertThat(group).isEqualTo(GROUP);
          assertThat(session).isEqualTo(SESSION);
          numbers.add(numberMax);
        });
    return numbers;
  }

  @Test
  void the_first_worker_returns_nothing() {
    reserve(10);
    assertThat(returned()).isEmpty();
  }

  @Test
  void only_inherited_blocks_are_returned_after_several_restarts() {
    reserve(10);
    crash();
    crash();
    assertThat(returned()).as("once for each restart").containsExactly(10L, 10L);
    assertThat(returned()).isEmpty();
  }

  @Test
  void a_grant_that_never_arrived_is_returned_but_none_of_this_worker() {
    worker.beginRequest(GROUP);
    crash();
    worker.beginRequest(GROUP);
    reserve(21);
    assertThat(returned()).as("while a lower number may arrive").isEmpty();
    receive(20);
    reserve(22);
    assertThat(returned()).containsExactly(19L);
  }

  @Test
  void a_failed_return_is_retried() {
    reserve(10);
    crash();

    worker.releaseDue(
        (group, session, numberMax) -> {
          throw new ErrorCodeException(ErrorCode.TIMED_OUT);
        });
    assertThat(returned()).containsExactly(10L);
  }

  @Test
  void the_records_of_version_1_are_read() {
    state.add(RecordKind.BLOCKS_TO_RETURN, GROUP, 9, 5, 30);
    state.add(RecordKind.LAST_GRANT, GROUP, 9, 8);
    crash();
    assertThat(returned()).containsExactly(5L, 8L);
  }
}
