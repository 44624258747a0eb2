package io.curvefs.simulation.pagecache;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.id.InodeId;
import java.util.List;
import org.junit.jupiter.api.Test;

/** What a reader may see of records that move while it reads them. */
class LogModelTest {
  private final LogModel log = new LogModel(new InodeId(2), 0);
  private final List<Integer> records = List.of(log.add(0, 6), log.add(0, 6));

  @Test
  void a_part_of_one_record_may_be_repeated_only_if_it_can_move() {
    check("0 aaaaa\n1 bbb\n", true);
    check("0 aaa\n1 bb1 bbb\n", true);
    assertHidden("0 aaaaa\n1 bbb\n", false);
    assertHidden("0 aaaaa\n1 bbbbb\n", true);
  }

  @Test
  void a_record_that_can_move_lacks_nothing() {
    assertHidden("0 aa\n1 bbb\n", true);
    assertHidden("0 aaxaa\n1 bbb\n", true);
    assertHidden("1 bbb\n", true);
  }

  private void check(String content, boolean mayMove) {
    log.checkVisible(content.getBytes(ISO_8859_1), records, writer -> mayMove);
  }

  private void assertHidden(String content, boolean mayMove) {
    assertThatThrownBy(() -> check(content, mayMove)).hasMessageContaining("hides record");
  }
}
