package io.curvefs.simulation.namespace;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;

class RegisterTest {
  private final Register register = new Register("name");

  private void read(long value) {
    register.beginRead().end(value, "a lookup");
  }

  @Test
  void only_a_read_that_overlaps_a_write_may_return_the_old_value() {
    Register.Write write = register.beginWrite(1);
    Register.Read overlapping = register.beginRead();
    write.end(Outcome.ACKNOWLEDGED);
    overlapping.end(Register.ABSENT, "a lookup");
    assertThatThrownBy(() -> read(Register.ABSENT)).hasMessageContaining("a lookup returned 0");
  }

  @Test
  void a_write_with_an_unknown_outcome_may_be_applied_late_but_only_once() {
    register.beginWrite(Register.NEW_VALUE).end(Outcome.UNKNOWN);
    register.beginWrite(2).end(Outcome.ACKNOWLEDGED);
    read(1);
    register.beginWrite(3).end(Outcome.ACKNOWLEDGED);
    assertThatThrownBy(() -> read(1)).hasMessageContaining("a lookup returned 1");
  }

  @Test
  void a_refused_write_is_never_read() {
    Register.Write write = register.beginWrite(1);
    read(1);
    assertThatThrownBy(() -> write.end(Outcome.REFUSED)).hasMessageContaining("has been read");
    assertThatThrownBy(() -> read(1)).hasMessageContaining("a lookup returned 1");
  }
}
