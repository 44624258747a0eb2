package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.pagecache.Kernel;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.state.MountState;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.writeback.ChooseWritebackJob;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.Quota;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.WritebackMode;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Which files use the journal of a mount with {@code allow_writeback}. */
@Tag("extended")
class WritebackDirectoriesTest extends WritebackFixture {
  private Vfs vfs;
  private InodeId top;
  private InodeId below;
  private InodeId outside;

  @BeforeEach
  void createDirectories() throws IOException {
    vfs = vfsWith(WritebackMode.WRITEBACK_OPT_IN);
    top = mkdir(InodeId.ROOT, "top");
    below = mkdir(top, "below");
    outside = mkdir(InodeId.ROOT, "outside");
  }

  private Vfs vfsWith(WritebackMode mode) {
    return new Vfs(
        mount.namespace,
        mount.meta,
        mount.data,
        new PageCache(Kernel.NONE, Scheduler.SYSTEM, 1_000),
        new LocalMount.NoControl(),
        new VfsOptions(InodeId.ROOT, false, 0, false, false, mode));
  }

  private InodeId mkdir(InodeId parent, String name) throws IOException {
    return vfs.entries().make(CALLER, parent, name(name), FileType.DIRECTORY, 0777, 0).id();
  }

  /** Runs the command's job on another host. */
  private void choose(int uid, InodeId directory, boolean enabled) throws IOException {
    new TreeJobContext(new JobCaller(uid, uid, Set.of(), 0, true), directory, 1)
        .run(new ChooseWritebackJob(other.vfs.trees(), WritebackMode.WRITEBACK_NONE, enabled));
  }

  private void enableHere(InodeId directory) throws IOException {
    mount.namespace.setAttributes(
        set(directory).setWriteback(InodeExtras.newBuilder().setWriteback(true)));
  }

  private long create(InodeId directory) throws IOException {
    return vfs.handles().createOpen(CALLER, directory, name("f" + ++number), 0644).handle();
  }

  /** Looks the file up as the kernel does, and opens it. */
  private long open(InodeId directory, String file) throws IOException {
    var found = vfs.paths().lookup(directory, name(file));
    long node = vfs.nodes().nodesOf(directory)[0];
    vfs.paths().entryTimeouts(node, Timestamp.getDefaultInstance(), false).grant(name(file), found);
    return vfs.handles().open(found.id(), OpenMode.WRITE).handle();
  }

  /** Writes and closes, and returns whether the data went through the journal. */
  private boolean isJournaled(long handle) throws Exception {
    long before = segments.bytesWritten();
    InodeId file = vfs.handles().inodeOf(handle);
    vfs.writes().write(handle, 0, ByteBuffer.wrap(random(handle, 300_000)));
    vfs.writes().flushOnClose(handle);
    vfs.handles().release(handle);
    boolean isJournaled = segments.bytesWritten() - before >= 300_000;
    if (!isJournaled) {
      assertThat(other.namespace.freshAttributes(file).allocated()).isEqualTo(300_000);
    }
    assertThat(mount.data.backlog().awaitUploaded(LONG)).isTrue();
    return isJournaled;
  }

  @Test
  void the_nearest_setting_holds_on_other_hosts_when_the_job_ends() throws Exception {
    assertThat(isJournaled(create(below))).isFalse();
    assertThatThrownBy(() -> choose(1001, top, true)).hasMessageContaining("owner");
    choose(1000, top, true);
    assertThat(isJournaled(create(below))).isTrue();
    assertThat(isJournaled(create(mkdir(below, "new")))).isTrue();
    assertThat(isJournaled(create(outside))).isFalse();
    choose(1000, below, false);
    assertThat(isJournaled(create(below))).isFalse();
    assertThat(isJournaled(create(top))).isTrue();
    choose(1000, top, false);
    assertThat(isJournaled(create(top))).isFalse();
    enableHere(InodeId.ROOT);
    assertThat(isJournaled(create(top))).as("disable has left no setting").isTrue();
  }

  @Test
  void existing_files_and_directories_follow_their_current_parent() throws Exception {
    vfs.handles().release(vfs.handles().createOpen(CALLER, below, name("a"), 0644).handle());
    enableHere(top);
    long handle = open(below, "a");
    InodeId file = vfs.handles().inodeOf(handle);
    assertThat(isJournaled(handle)).isTrue();
    vfs.entries().rename(below, name("a"), outside, name("a"));
    assertThat(isJournaled(vfs.handles().open(file, OpenMode.WRITE).handle())).isFalse();
    vfs.entries().rename(InodeId.ROOT, name("outside"), top, name("inside"));
    assertThat(isJournaled(open(outside, "a"))).isTrue();
  }

  @Test
  void open_files_keep_their_durability_in_a_new_worker() throws Exception {
    enableHere(top);
    long chosen = create(below);
    long plain = create(outside);
    MountState left = vfs.state().afterCrash();
    segments = segments.copy();
    mount.meta.detach();
    mount.crash();
    mount = new LocalMount(cluster, fileSystem, UnaryOperator.identity(), segments, left);
    vfs = mount.vfs;
    assertThat(isJournaled(chosen)).isTrue();
    assertThat(isJournaled(plain)).isFalse();
  }

  @Test
  void the_decision_costs_no_request() throws Exception {
    mount.close();
    Duration hour = Duration.ofHours(1);
    mount = mounted(false, new MetaOptions(hour, hour, Duration.ZERO, Duration.ZERO, LONG), LONG);
    enableHere(top);
    vfs = vfsWith(WritebackMode.WRITEBACK_OPT_IN);
    assertThat(inodeReadsOfCreatesAndOpens()).as("for the ancestors").isPositive();
    double withDecision = inodeReadsOfCreatesAndOpens();
    vfs = vfsWith(WritebackMode.WRITEBACK_NONE);
    assertThat(withDecision).isEqualTo(inodeReadsOfCreatesAndOpens());
  }

  private double inodeReadsOfCreatesAndOpens() throws IOException {
    double before = mount.requests("GET_INODES");
    for (int i = 0; i < 20; i++) {
      vfs.handles().release(create(below));
      vfs.handles().release(open(below, "f" + number));
    }
    return mount.requests("GET_INODES") - before;
  }

  @Test
  void other_small_files_are_committed_with_their_attributes_in_one_request() throws Exception {
    long handle = create(outside);
    InodeId file = vfs.handles().inodeOf(handle);
    long journaled = segments.bytesWritten();
    vfs.writes().write(handle, 0, ByteBuffer.wrap(random(1, 1000)));
    vfs.attributes().set(set(file).setMode(0664));
    vfs.writes().flushOnClose(handle);
    vfs.handles().release(handle);
    assertThat(mount.requests("COMMIT")).isEqualTo(1);
    assertThat(mount.requests("SET_ATTRIBUTES")).isZero();
    assertThat(segments.bytesWritten()).isEqualTo(journaled);
    assertThat(other.namespace.freshAttributes(file).mode()).isEqualTo(0664);
  }

  @Test
  void journaled_data_counts_towards_a_quota_only_while_its_file_is_in_the_tree() throws Exception {
    new QuotaClient(mount.meta).set(top, Quota.newBuilder().setBytesMax(700_000).build());
    enableHere(top);
    shut();
    for (int step = 0; step < 4; step++) {
      save("new");
      vfs.entries().rename(top, name("new"), top, name("last"));
    }
    save("removed");
    other.vfs.entries().unlink(top, name("removed"));
    save("moved");
    other.vfs.entries().rename(top, name("moved"), outside, name("moved"));
    save("second");

    assertThatThrownBy(() -> save("third"))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EDQUOT));
    awaitUploaded();
  }

  private void save(String file) throws IOException {
    long handle = vfs.handles().createOpen(CALLER, top, name(file), 0644).handle();
    try {
      vfs.writes().write(handle, 0, ByteBuffer.wrap(random(handle, 300_000)));
      vfs.writes().flushOnClose(handle);
    } finally {
      vfs.handles().release(handle);
    }
  }
}
