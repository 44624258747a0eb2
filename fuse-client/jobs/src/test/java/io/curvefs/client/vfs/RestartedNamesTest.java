package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.TreeProtocol;
import io.curvefs.client.job.JobBudget;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.testing.Crowd;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.tree.control.TreeJobs;
import io.curvefs.error.ErrorCode;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.proto.CopyTree;
import io.curvefs.proto.FileType;
import io.curvefs.proto.TreeRequest;
import io.curvefs.proto.TreeStatus;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Open directories, the kernel's cached names, and tree jobs when a worker is replaced. */
@Timeout(120)
class RestartedNamesTest extends OnLocalMount {
  private static final int THREAD = 100;

  private void restart(MountState left) throws IOException {
    mount.meta.detach();
    mount.crash();
    mount = new LocalMount(cluster, fileSystem, store -> store, null, left);
    vfs = mount.vfs;
  }

  private void crash() throws IOException {
    restart(vfs.state().afterCrash());
  }

  private Attributes make(String file) throws IOException {
    return vfs.entries().make(CALLER, root, name(file), FileType.REGULAR, 0644, 0);
  }

  private static String numbered(int index) {
    return "f-%06d".formatted(index);
  }

  /** Returns the next names, each with the offset after it. */
  private Map<String, Long> list(long handle, long offset, int room) throws IOException {
    Map<String, Long> next = new LinkedHashMap<>();
    vfs.directories()
        .read(
            handle,
            offset,
            (entry, inode, type, after) ->
                next.size() < room && next.put(entry.toStringUtf8(), after) == null);
    return next;
  }

  @Test
  @Tag("extended")
  void a_listing_continues_exactly_although_listed_entries_are_removed() throws Exception {
    Crowd.make(PAGES_AND_MORE, index -> make(numbered(index)));
    long handle = vfs.directories().open(root);
    List<String> listed = new ArrayList<>();
    long offset = 2;
    while (true) {
      list(handle, offset, 700); // its reply is lost
      crash();
      Map<String, Long> reply = list(handle, offset, 700);
      if (reply.isEmpty()) {
        break;
      }
      List<String> used =
          reply.keySet().stream().limit(650).toList(); // the caller's buffer is full
      listed.addAll(used);
      offset = reply.get(used.get(used.size() - 1));
      vfs.entries().unlink(root, name(used.get(0)));
      vfs.entries().unlink(root, name(used.get(used.size() - 1)));
      crash();
    }
    assertThat(listed)
        .isEqualTo(IntStream.range(0, PAGES_AND_MORE).mapToObj(i -> numbered(i)).toList());
    assertThat(vfs.state().inherited(RecordKind.LISTING_PAGE)).hasSizeBetween(1, 2);

    // Rewound, and then an offset in an earlier page
    Map<String, Long> again = list(handle, 0, PAGES_AND_MORE);
    assertThat(again).hasSizeGreaterThan(MetadataReader.LIST_PAGE).doesNotContainKey(numbered(0));
    list(handle, again.get(numbered(PAGES_AND_MORE - 2)), 1);
    vfs.entries().unlink(root, name(numbered(5)));
    restart(vfs.state().afterUpgrade());
    assertThat(list(handle, again.get(numbered(9)), 1)).containsOnlyKeys(numbered(10));

    vfs.directories().release(handle);
    MountState left = vfs.state().afterCrash();
    assertThat(left.inherited(RecordKind.LISTING_PAGE)).isEmpty();
    assertThat(left.inherited(RecordKind.LISTING_HANDLE)).isEmpty();
  }

  @Test
  void a_directory_that_the_previous_release_has_opened_is_listed() throws IOException {
    make("b");
    make("c");
    vfs.state().add(RecordKind.DIRECTORY_HANDLE, root.value(), 7, root.value());
    crash();
    assertThat(list(7, 2, 10).keySet()).containsExactly("b", "c");
    vfs.directories().release(7);
    assertThat(vfs.state().afterCrash().inherited(RecordKind.DIRECTORY_HANDLE)).isEmpty();
  }

  @Test
  void the_offset_of_a_removed_entry_survives_its_handle_and_an_open_one_survives_eviction()
      throws IOException {
    for (String file : List.of("a", "b", "c", "d")) {
      make(file);
    }
    long first = vfs.directories().open(root);
    long offset = list(first, 0, 10).get("b");
    vfs.directories().release(first);
    vfs.entries().unlink(root, name("b"));
    crash();
    long second = vfs.directories().open(root);
    assertThat(list(second, offset, 10)).containsOnlyKeys("c", "d");

    MountState left = vfs.state().afterCrash();
    left.inherited(RecordKind.RECENT_PAGE).forEach(page -> page.remove());
    restart(left);
    assertThat(list(second, offset, 10)).containsOnlyKeys("c", "d");
    vfs.directories().release(second);
  }

  @Test
  void a_successor_knows_the_threads_that_are_retrying() throws IOException {
    vfs.paths().expectRetry(THREAD);
    vfs.state().beginRequest(2, false);
    assertThat(vfs.paths().isRetry(THREAD)).isTrue();
    crash();
    assertThat(vfs.paths().isRetry(THREAD + 1)).isFalse();
    assertThat(vfs.paths().isRetry(THREAD)).isTrue();
  }

  @Test
  void a_file_that_is_held_for_a_retry_is_released_by_the_successor() throws IOException {
    vfs.state().add(RecordKind.HELD_FILE, make("held").id().value());
    crash();
    assertThat(vfs.state().inherited(RecordKind.HELD_FILE)).isNotEmpty();
    vfs.state().finishResends();
    assertThat(vfs.state().afterCrash().inherited(RecordKind.HELD_FILE)).isEmpty();
  }

  private record RootCredentials(int uid, int gid, int thread)
      implements ControlXattrs.CallerCredentials {
    @Override
    public boolean isInGroup(int group) {
      return group == gid;
    }
  }

  @Test
  void a_tree_job_is_not_started_with_an_admin_ticket_of_an_earlier_worker() throws Exception {
    RootCredentials caller = new RootCredentials(0, 0, 0);
    ByteString copy =
        TreeRequest.newBuilder()
            .setThreads(1)
            .setCopy(CopyTree.getDefaultInstance())
            .build()
            .toByteString();
    try (TreeJobs jobs = new TreeJobs(false, false, JobBudget.forHost(4L << 30, 128))) {
      jobs.serve(vfs, SourcePolicy.DEFAULT);
      assertThat(refusal(() -> jobs.set(caller, root, TreeProtocol.START + "admin-1", copy)))
          .isEqualTo(ErrorCode.EBADF);
    }
  }

  @Test
  void a_tree_job_prevents_an_upgrade_and_is_not_started_twice() throws Exception {
    RootCredentials caller = new RootCredentials(0, 0, 0);
    ByteString copy =
        TreeRequest.newBuilder()
            .setThreads(1)
            .setCopy(CopyTree.getDefaultInstance())
            .build()
            .toByteString();
    try (TreeJobs jobs = new TreeJobs(false, false, JobBudget.forHost(4L << 30, 128))) {
      jobs.serve(vfs, SourcePolicy.DEFAULT);
      jobs.set(caller, root, TreeProtocol.START + "a", copy);
      assertThatThrownBy(vfs.state()::prepare).hasMessageContaining("is running in the mount");
      vfs.state().resume();

      jobs.set(caller, root, TreeProtocol.CANCEL + "a", ByteString.EMPTY);
      WritebackFixture.awaitThat(
          "the job's end",
          () -> TreeStatus.parseFrom(jobs.get(caller, root, TreeProtocol.STATUS + "a")).getDone());
      vfs.state().prepare();

      vfs.state().beginRequest(2, true);
      assertThat(refusal(() -> jobs.set(caller, root, TreeProtocol.START + "b", copy)))
          .isEqualTo(ErrorCode.EBADF);
    }
  }
}
