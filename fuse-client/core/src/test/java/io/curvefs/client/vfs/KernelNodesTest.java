package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.id.InodeId;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class KernelNodesTest {
  private static final ByteString NAME = ByteString.copyFromUtf8("job");
  private static final ByteString OTHER_NAME = ByteString.copyFromUtf8("other");
  private static final InodeId JOB = new InodeId((99_999L << InodeId.PARTITION_SHIFT) + 5);
  private static final InodeId OTHER = new InodeId(6);
  private static final long QUEUED = 2;
  private static final long RUNNING = 3;
  private static final long DONE = 4;

  private MountState state = MountState.inMemory();
  private KernelNodes nodes = new KernelNodes(state, InodeId.ROOT, 2000, System::nanoTime);

  private long lookUp(long parent) {
    return nodes.assign(parent, NAME, JOB, true);
  }

  private void restart() {
    state = state.afterCrash();
    nodes = new KernelNodes(state, InodeId.ROOT, 2000, System::nanoTime);
  }

  @Test
  void a_directory_has_one_node_in_each_parent_where_the_kernel_found_it() {
    assertThat(lookUp(QUEUED)).isEqualTo(JOB.value());
    assertThat(nodes.assign(QUEUED, OTHER_NAME, JOB, true)).isEqualTo(JOB.value());
    for (long parent = 100; parent < 1100; parent++) {
      assertThat(nodes.inodeOf(lookUp(parent))).isEqualTo(JOB);
    }
    assertThat(lookUp(QUEUED)).isEqualTo(JOB.value());
    assertThat(nodes.nodesOf(JOB)).hasSize(1001).doesNotHaveDuplicates();
  }

  @Test
  void nodes_follow_the_renames_of_their_own_kernel_through_restarts() throws IOException {
    long first = lookUp(QUEUED);
    restart();
    long second = lookUp(RUNNING);
    assertThat(second).isNotEqualTo(first);
    restart();
    nodes.rename(RUNNING, NAME, DONE, NAME, false, () -> {});
    restart();
    assertThat(lookUp(DONE)).isEqualTo(second);

    long other = nodes.assign(RUNNING, OTHER_NAME, OTHER, true);
    nodes.rename(DONE, NAME, RUNNING, OTHER_NAME, true, () -> {});
    assertThat(nodes.assign(RUNNING, OTHER_NAME, JOB, true)).isEqualTo(second);
    assertThat(nodes.assign(DONE, NAME, OTHER, true)).isEqualTo(other);
  }

  @Test
  void renaming_a_file_does_not_move_the_directory_that_had_its_name() throws IOException {
    long first = lookUp(QUEUED);
    nodes.assign(QUEUED, NAME, OTHER, false);
    nodes.rename(QUEUED, NAME, DONE, NAME, false, () -> {});
    assertThat(lookUp(DONE)).isNotEqualTo(first);
  }

  @Test
  void the_node_of_a_file_handle_is_found_in_its_parent() {
    long inHandle = lookUp(QUEUED);
    lookUp(RUNNING);
    assertThat(nodes.assignParent(inHandle, new InodeId(RUNNING))).isEqualTo(RUNNING);
    assertThat(lookUp(RUNNING)).isEqualTo(inHandle);
  }

  @Test
  void only_names_that_are_cached_in_another_node_delay_a_removal() {
    long first = lookUp(QUEUED);
    long second = lookUp(RUNNING);
    nodes.onPin(first);
    assertThat(nodes.nanosPinnedInOtherNodes(second)).isPositive();
    assertThat(nodes.nanosPinnedInOtherNodes(first)).isZero();
  }

  @Test
  void a_moved_directory_keeps_its_node_through_a_scan_of_more_directories_than_fit() {
    lookUp(QUEUED);
    long workingDirectory = lookUp(RUNNING);
    restart();
    for (long inode = 100; inode < 10_000; inode++) {
      nodes.assign(DONE, ByteString.copyFromUtf8("d" + inode), new InodeId(inode), true);
    }
    assertThat(lookUp(RUNNING)).isEqualTo(workingDirectory);
  }

  @Test
  void moved_directories_do_not_grow_the_table_beyond_its_limit() {
    for (long inode = 100; inode < 10_000; inode++) {
      nodes.assign(QUEUED, NAME, new InodeId(inode), true);
      nodes.assign(RUNNING, NAME, new InodeId(inode), true);
    }
    restart();
    assertThat(state.inherited(RecordKind.DIRECTORY_NODE)).hasSizeLessThanOrEqualTo(2000);
  }

  @Test
  void a_full_table_keeps_the_directories_that_are_in_use() {
    lookUp(QUEUED);
    long moved = lookUp(RUNNING);
    for (long inode = 100; inode < 10_000; inode++) {
      nodes.assign(inode + 1, NAME, new InodeId(inode), true);
      assertThat(lookUp(RUNNING)).isEqualTo(moved);
    }
    restart();
    assertThat(state.inherited(RecordKind.DIRECTORY_NODE)).hasSize(2000);
  }
}
