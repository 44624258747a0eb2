package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.state.FileHandleRecord;
import io.curvefs.client.state.MountState;
import io.curvefs.id.InodeId;
import org.junit.jupiter.api.Test;

/** Which events count as a loss of data in the mount's state. */
class DirtyFileRecordTest {
  private final MountState state = MountState.inMemory();
  private final DirtyFileRecord file = new DirtyFileRecord(state, new InodeId(2), end -> {});

  @Test
  void data_dropped_after_the_last_release_is_a_loss_that_successors_see() {
    file.onWritten();
    file.close();
    file.onDropped();

    assertThat(state.afterCrash().hasLostData()).isTrue();
  }

  @Test
  void a_crash_with_dirty_data_is_a_loss() {
    file.onWritten();
    MountState successor = state.afterCrash();

    FileHandleRecord.inherit(successor);

    assertThat(successor.hasLostData()).isTrue();
  }

  @Test
  void removing_a_flushed_file_is_no_loss() {
    file.onWritten();
    file.onDurable();
    file.close();
    file.onDropped();

    assertThat(state.hasLostData()).isFalse();
  }
}
