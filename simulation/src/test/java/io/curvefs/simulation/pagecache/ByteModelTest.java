package io.curvefs.simulation.pagecache;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.simulation.pagecache.ByteModel.Write;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ByteModelTest {
  private final ByteModel model = new ByteModel(2);

  private Write begin(int value) {
    return model.begin("write", 0, new byte[] {(byte) value});
  }

  private IntStream allowedAt(int time) {
    return IntStream.range(0, 10)
        .filter(value -> model.findWrongByte(time, 0, new byte[] {(byte) value}) == null);
  }

  @Test
  void an_acknowledged_write_replaces_only_its_own_bytes_and_only_for_later_readers() {
    model.acknowledge(List.of(model.begin("write", 0, new byte[] {1, 1})));
    Write second = begin(2);
    int before = model.now();
    model.acknowledge(List.of(second));

    assertThat(allowedAt(before)).containsExactly(1, 2);
    assertThat(model.findWrongByte(model.now(), 0, new byte[] {2, 1})).isNull();
    assertThat(model.findWrongByte(model.now(), 0, new byte[] {1, 1})).startsWith("byte 0 is 1");
    assertThat(model.findWrongByte(model.now(), 1, new byte[] {2})).startsWith("byte 1 is 2");
  }

  @Test
  void either_of_two_concurrent_writes_may_win() {
    Write first = begin(1);
    Write second = begin(2);
    model.acknowledge(List.of(first));
    model.acknowledge(List.of(second));

    assertThat(allowedAt(model.now())).containsExactly(1, 2);
  }

  @Test
  void an_unacknowledged_write_is_replaced_only_after_its_session_has_ended() {
    begin(1).onAccepted(() -> false);
    begin(2).onAccepted(() -> true);
    model.acknowledge(List.of(begin(3)));

    assertThat(allowedAt(model.now())).containsExactly(1, 3);
  }

  @Test
  void an_optional_write_replaces_nothing_and_a_withdrawn_one_explains_nothing() {
    model.acknowledge(List.of(begin(1)));
    Write optional = begin(2);
    optional.makeOptional();
    Write withdrawn = begin(3);
    withdrawn.withdraw();
    model.acknowledge(List.of(optional, withdrawn));

    assertThat(allowedAt(model.now())).containsExactly(1, 2);
  }
}
