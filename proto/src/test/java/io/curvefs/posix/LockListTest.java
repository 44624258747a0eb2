package io.curvefs.posix;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.FileLock;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class LockListTest {
  private static FileLock lock(FileLock.Type type, long first, long last) {
    return FileLock.newBuilder().setType(type).setFirst(first).setLast(last).build();
  }

  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3, 4, 5})
  void random_changes_behave_as_locks_of_single_bytes(long seed) {
    Random random = new Random(seed);
    LockModel model = new LockModel();
    List<FileLock> held = List.of();
    for (int step = 0; step < 2000; step++) {
      FileLock change = LockModel.any(random, 1 + random.nextInt(2));
      FileLock conflict = LockList.conflict(held, change);
      assertThat(conflict == null).as("%s beside %s", change, held).isEqualTo(model.set(change));
      if (conflict == null) {
        held = LockList.with(held, change);
      }
      model.compare(held);
    }
  }

  @Test
  void a_lock_is_split_by_another_type_and_joined_by_its_own() {
    FileLock whole = lock(FileLock.Type.SHARED, 0, LockList.END);
    FileLock middle = lock(FileLock.Type.EXCLUSIVE, 5, 9);
    List<FileLock> split = LockList.with(List.of(whole), middle);

    assertThat(split)
        .containsExactlyInAnyOrder(
            lock(FileLock.Type.SHARED, 0, 4), middle, lock(FileLock.Type.SHARED, 10, LockList.END));
    assertThat(LockList.with(split, lock(FileLock.Type.SHARED, 5, 9))).containsExactly(whole);
  }

  @Test
  void the_last_byte_that_a_file_can_have_is_locked_like_any_other() {
    FileLock last = lock(FileLock.Type.EXCLUSIVE, LockList.END, LockList.END);
    FileLock before = lock(FileLock.Type.EXCLUSIVE, 0, LockList.END - 1);
    List<FileLock> whole = LockList.with(List.of(before), last);

    assertThat(whole).containsExactly(lock(FileLock.Type.EXCLUSIVE, 0, LockList.END));
    assertThat(LockList.with(whole, last.toBuilder().clearType().build())).containsExactly(before);
    assertThat(LockList.conflict(List.of(before), last.toBuilder().setOwner(1).build())).isNull();
  }
}
