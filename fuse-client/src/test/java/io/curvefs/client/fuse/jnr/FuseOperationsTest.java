package io.curvefs.client.fuse.jnr;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.activity.JobAccounting;
import io.curvefs.client.activity.MountTroubleTracker;
import io.curvefs.client.fuse.jnr.FuseCallbackTable.FuseOperation;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RequestScope;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.runtime.time.WallClock;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Each request is answered once, also when whoever asked is gone; no open is left behind. */
@Timeout(120)
@Tag("extended")
class FuseOperationsTest {
  private static final long REQUEST = 77;
  private static final int GONE = -ErrorCode.ENOENT.code();
  private static final int O_WRONLY = 1;
  private static final int O_EXCL = 0200;
  private static final int O_TRUNC = 01000;

  /** Above the largest thread id of Linux. */
  private static int lastThread = 1 << 23;

  private static LocalCluster cluster;
  private static LocalMount mount;
  private static long root;

  private final long context = NativeMemory.allocate(16);
  private final long fileInfo = NativeMemory.allocate(64);
  private final long name = NativeMemory.allocate(16);

  /** What libfuse was told, in order. */
  private final List<String> answers = new ArrayList<>();

  private final List<Integer> errors = new ArrayList<>();
  private final SimpleMeterRegistry registry = new SimpleMeterRegistry();
  private FuseCallbackTable callbacks;
  private Answer answerToOpen = () -> GONE;

  /** What libfuse returns to a reply. */
  @FunctionalInterface
  private interface Answer {
    int give() throws IOException;
  }

  @BeforeAll
  static void start(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
    cluster.createFileSystem("fs");
    mount = new LocalMount(cluster, "fs");
    root = mount.vfs.root().value();
  }

  @AfterAll
  static void stop() throws IOException {
    mount.close();
    cluster.close();
  }

  @BeforeEach
  void wire() {
    FuseMetrics metrics =
        new FuseMetrics(registry, new JobAccounting(Path.of("/proc"), System::nanoTime));
    FuseReplies replies =
        new FuseReplies(libFuse(), inode -> Duration.ofSeconds(1), 0, metrics, false, errors::add);
    FuseRequestRunner requests =
        new FuseRequestRunner(
            mount.vfs,
            replies,
            metrics,
            new ErrnoMapper(new MountTroubleTracker(System::nanoTime, List.of(), Optional::empty)));
    callbacks = new FuseCallbackTable(requests, null);
    new FuseOperations(
            mount.vfs,
            replies,
            new ReadBufferPool(),
            metrics,
            requests,
            WallClock.SYSTEM,
            true,
            null,
            new FuseOpcodeTranslator(),
            new KernelNotifier(
                FuseConnection.unmounted(OptionalInt.empty()), Path.of("/mnt"), false))
        .install(callbacks);
  }

  /** A libfuse whose kernel answers replies to opens as the test says. */
  private LibFuse libFuse() {
    return (LibFuse)
        Proxy.newProxyInstance(
            LibFuse.class.getClassLoader(),
            new Class<?>[] {LibFuse.class},
            (proxy, method, arguments) -> {
              if (method.getName().equals("fuse_req_ctx")) {
                return context;
              }
              assertThat(arguments[0]).isEqualTo(REQUEST);
              answers.add(method.getName());
              return switch (method.getName()) {
                case "fuse_reply_buf" -> {
                  NativeMemory.putLong(
                      fileInfo + FuseReplies.HANDLE, NativeMemory.getLong((long) arguments[1]));
                  yield answerToOpen.give();
                }
                case "fuse_reply_create" -> answerToOpen.give();
                case "fuse_reply_err" -> 0;
                default -> throw new AssertionError(method);
              };
            });
  }

  private void create(String file) {
    NativeMemory.putString(name, file.getBytes(StandardCharsets.UTF_8));
    callbacks.get(FuseOperation.CREATE).call(REQUEST, root, name, 0644, fileInfo, 0);
  }

  private void open(FuseOperation place, long inode) {
    callbacks.get(place).call(REQUEST, inode, fileInfo, 0, 0, 0);
  }

  private long file(String file) throws IOException {
    return mount
        .vfs
        .entries()
        .make(
            new CallerIdentity(0, 0),
            mount.vfs.root(),
            ByteString.copyFromUtf8(file),
            FileType.REGULAR,
            0644,
            0)
        .id()
        .value();
  }

  @Test
  void an_open_whose_caller_is_gone_is_ended_again() throws IOException {
    create("a");
    open(FuseOperation.OPEN, file("b"));
    open(FuseOperation.OPENDIR, root);

    assertThat(answers).containsExactly("fuse_reply_create", "fuse_reply_buf", "fuse_reply_buf");
    assertThat(mount.vfs.openHandles()).isZero();
  }

  @Test
  void a_request_is_not_answered_twice_when_ending_its_open_fails() throws IOException {
    long file = file("c");
    answerToOpen = this::releasedBefore;
    create("d");
    open(FuseOperation.OPEN, file);
    answerToOpen =
        () -> {
          mount.vfs.directories().release(FuseReplies.handle(fileInfo));
          return GONE;
        };
    open(FuseOperation.OPENDIR, root);

    assertThat(answers).containsExactly("fuse_reply_create", "fuse_reply_buf", "fuse_reply_buf");
    assertThat(mount.vfs.openHandles()).isZero();
  }

  /** So that the release that follows is refused. */
  private int releasedBefore() throws IOException {
    mount.vfs.handles().release(FuseReplies.handle(fileInfo));
    return GONE;
  }

  @Test
  void a_create_that_fails_once_the_file_is_open_leaves_no_handle() {
    answerToOpen =
        () -> {
          throw new IOException("what the answer needs cannot be had");
        };
    create("e");

    assertThat(answers).containsExactly("fuse_reply_create", "fuse_reply_err");
    assertThat(mount.vfs.openHandles()).isZero();
  }

  /** Creates a name that exists, as after a race with another host, and again as the retry. */
  private void createExisting(String file, int uid, int flags) {
    NativeMemory.putInt(context, uid);
    NativeMemory.putInt(context + 4, uid);
    NativeMemory.putInt(context + 8, ++lastThread);
    NativeMemory.putInt(fileInfo, flags);
    create(file);
    create(file);
  }

  @Test
  void a_create_that_loses_the_race_twice_opens_the_file_if_the_caller_may() throws IOException {
    InodeId file = new InodeId(file("raced"));
    mount.vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(10));
    int stale = ErrorCode.ESTALE.code();

    createExisting("raced", 1000, O_WRONLY | O_TRUNC);
    createExisting("raced", 1000, O_TRUNC);
    assertThat(answers).containsOnly("fuse_reply_err");
    errors.clear();
    createExisting("raced", 0, O_WRONLY | O_EXCL);
    assertThat(errors).containsOnly(ErrorCode.EEXIST.code());

    errors.clear();
    createExisting("raced", 1000, 0);
    createExisting("raced", 0, O_WRONLY);
    assertThat(mount.vfs.attributes().get(file).length()).isEqualTo(10);
    createExisting("raced", 0, O_WRONLY | O_TRUNC);
    assertThat(mount.vfs.attributes().get(file).length()).isZero();
    assertThat(errors).containsExactly(stale, stale, stale);
    assertThat(mount.vfs.openHandles()).isZero();
  }

  /** Replaces the mount by the successor that a crash at this moment would have. */
  private void restart() throws IOException {
    MountState left = mount.vfs.state().afterCrash();
    mount.meta.detach();
    mount.crash();
    mount = new LocalMount(cluster, "fs", store -> store, null, left);
    wire();
  }

  @Test
  void a_resent_open_leaves_one_handle_and_a_resent_release_succeeds() throws IOException {
    answerToOpen = () -> 0;
    for (boolean isFile : List.of(true, false)) {
      long inode = isFile ? file("resent") : root;
      FuseOperation open = isFile ? FuseOperation.OPEN : FuseOperation.OPENDIR;
      for (int attempt = 0; attempt < 3; attempt++) {
        RequestScope request = mount.vfs.state().beginRequest(inode, attempt > 0);
        open(open, inode);
        if (attempt < 2) {
          restart();
        } else {
          request.end();
        }
      }
      assertThat(mount.vfs.openHandles()).isOne();

      FuseOperation release = isFile ? FuseOperation.RELEASE : FuseOperation.RELEASEDIR;
      open(release, inode);
      restart();
      open(release, inode);
      assertThat(mount.vfs.openHandles()).isZero();
    }
    assertThat(errors).isEmpty();
  }

  @Test
  void a_request_is_counted_once_and_before_its_caller_has_the_answer() throws IOException {
    Timer opens = registry.get("curvefs.fuse.operations").tag("operation", "OPEN").timer();
    List<Long> counts = new ArrayList<>();
    answerToOpen =
        () -> {
          counts.add(opens.count());
          return GONE;
        };

    open(FuseOperation.OPEN, file("f"));

    assertThat(counts).containsExactly(1L);
    assertThat(opens.count()).isOne();
  }
}
