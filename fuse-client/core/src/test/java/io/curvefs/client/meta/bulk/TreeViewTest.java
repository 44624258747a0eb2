package io.curvefs.client.meta.bulk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.InodeContents;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.SetAttributes;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Views of a cluster with three metaservers. */
@Timeout(120)
@Tag("extended")
class TreeViewTest {
  private static final CallerIdentity ROOT = new CallerIdentity(0, 0);
  private static final ByteString NAME = ByteString.copyFromUtf8("user.a");

  private static LocalCluster cluster;
  private static int number;

  private final ExecutorService threads = Executors.newCachedThreadPool();
  private MemoryS3Server s3;
  private LocalMount mount;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 3, 3);
    cluster.awaitGroups();
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket(LocalCluster.BUCKET);
    CoordinateRequest.Builder create = CoordinateRequest.newBuilder();
    create
        .getCreateFsBuilder()
        .setName("fs" + ++number)
        .setUuid(UUID.randomUUID().toString())
        .setSmallWrites(true)
        .setObjectStore(cluster.bucket().toBuilder().setEndpoint(s3.endpoint()));
    cluster.coordinate(create);
    mount = new LocalMount(cluster, "fs" + number);
  }

  @AfterEach
  void unmount() throws IOException {
    threads.shutdownNow();
    mount.close();
    s3.close();
  }

  private TreeView open() throws IOException {
    return TreeView.open(mount.meta, () -> {}, reason -> {});
  }

  private InodeId make(InodeId parent, String name, FileType type) throws IOException {
    return mount
        .vfs
        .entries()
        .make(ROOT, parent, ByteString.copyFromUtf8(name), type, 0755, 0)
        .id();
  }

  private List<ObjectHold> holds() throws IOException {
    return mount.meta.latestFileSystem().getHolds().getHoldsList();
  }

  private static int entries(TreeView view, InodeId directory) throws IOException {
    return view.names(directory, ByteString.EMPTY, 100).getEntriesCount();
  }

  private static void assertFails(ErrorCode code, ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(code));
  }

  @Test
  void concurrent_views_each_show_a_file_that_moves_between_groups_exactly_once() throws Exception {
    Map<RaftGroupId, InodeId> byGroup = new HashMap<>();
    for (int i = 0; byGroup.size() < 2; i++) {
      InodeId directory = make(InodeId.ROOT, "d" + i, FileType.DIRECTORY);
      byGroup.put(mount.meta.groupOf(directory), directory);
    }
    List<InodeId> sides = List.copyOf(byGroup.values());
    make(sides.get(0), NAME.toStringUtf8(), FileType.REGULAR);
    AtomicBoolean done = new AtomicBoolean();
    Future<Integer> mover =
        threads.submit(
            () -> {
              int moves = 0;
              for (; !done.get(); moves++) {
                mount
                    .vfs
                    .entries()
                    .rename(sides.get(moves % 2), NAME, sides.get(1 - moves % 2), NAME);
              }
              return moves;
            });
    Callable<Integer> count =
        () -> {
          try (TreeView view = open()) {
            System.out.println("pause: " + view.pause().toMillis() + " ms");
            view.finish();
            return entries(view, sides.get(0)) + entries(view, sides.get(1));
          }
        };
    List<Future<Integer>> counts = threads.invokeAll(Collections.nCopies(20, count));
    done.set(true);

    assertThat(mover.get()).isGreaterThan(20);
    for (Future<Integer> names : counts) {
      assertThat(names.get()).isEqualTo(1);
    }
    assertThat(holds()).isEmpty();
  }

  @Test
  void a_view_keeps_the_chunks_and_several_pages_of_inline_blocks_of_truncated_files()
      throws Exception {
    CompletableFuture<Boolean> uploads = new CompletableFuture<>();
    s3.beforeRequest(request -> uploads.join());
    List<InodeId> files = new ArrayList<>();
    try {
      for (int i = 0; i < 4; i++) {
        files.add(make(InodeId.ROOT, "f" + i, FileType.REGULAR));
        for (long chunk = 0; chunk < 5; chunk++) {
          long handle = mount.vfs.handles().open(files.get(i), OpenMode.WRITE).handle();
          mount
              .vfs
              .writes()
              .write(handle, chunk * ChunkLayout.CHUNK_BYTES, ByteBuffer.allocate(60_000));
          mount.vfs.writes().flushOnClose(handle);
          mount.vfs.handles().release(handle);
        }
      }
      try (TreeView view = open()) {
        for (InodeId file : files) {
          mount.namespace.setAttributes(
              SetAttributes.newBuilder().setInode(file.value()).setLength(0));
        }
        assertThat(view.inlineBlocks(files))
            .map(InlineBlock::getSlice)
            .hasSize(20)
            .doesNotHaveDuplicates();
        assertThat(view.contents(files, true))
            .map(InodeContents::getChunksCount)
            .containsExactly(5, 5, 5, 5);
        assertThat(view.chunks(files.get(0), 3, 9).getChunksCount()).isEqualTo(2);
        assertThat(view.xattrNames(files.get(0))).isEmpty();
        assertFails(ErrorCode.ENODATA, () -> view.xattr(files.get(0), NAME));
      }
    } finally {
      uploads.complete(true);
    }
  }

  @Test
  void a_view_whose_hold_has_lapsed_is_lost() throws Exception {
    try (TreeView view = open()) {
      CoordinateRequest.Builder cancel = CoordinateRequest.newBuilder();
      cancel
          .getChangeHoldsBuilder()
          .setFileSystem(mount.meta.fileSystem().getId())
          .setCancel(holds().get(0).getId());
      cluster.coordinate(cancel);

      assertFails(ErrorCode.VIEW_LOST, view::finish);
      assertFails(ErrorCode.VIEW_LOST, () -> entries(view, InodeId.ROOT));
    }
  }

  @Test
  void a_view_survives_leadership_transfers_but_not_the_restart_of_its_server() throws Exception {
    try (TreeView view = open()) {
      make(InodeId.ROOT, "later", FileType.REGULAR);
      boolean isLost = false;
      for (ServerId id : cluster.running()) {
        cluster.server(id).transferLeadership();
        assertThat(entries(view, InodeId.ROOT)).isZero();
        view.finish();
        cluster.stop(id);
        cluster.start(id);
        try {
          entries(view, InodeId.ROOT);
        } catch (ErrorCodeException e) {
          isLost = e.errorCode() == ErrorCode.VIEW_LOST;
          break;
        }
      }
      assertThat(isLost).isTrue();
    }
    try (TreeView view = open()) {
      assertThat(entries(view, InodeId.ROOT)).isEqualTo(1);
    }
  }
}
