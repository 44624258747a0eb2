package io.curvefs.admin.check;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.compact.CompactionStorage;
import io.curvefs.client.tree.compact.TreeChunkCompactor;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.SourceBuckets;
import io.curvefs.proto.CompactionReport;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.locks.Condition;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/** Compacting on demand, beside a mount that works on. */
@Tag("extended")
class TreeChunkCompactorTest extends InspectionFixture {
  private byte[] content;

  /** Too few pieces for the metaservers to compact them. */
  private InodeId inPieces(InodeId parent, String name) throws IOException {
    content = random(1, 10_000);
    InodeId file = write(parent, name, content);
    for (int i = 0; i < 3; i++) {
      change(file, 1000 + 2000 * i, 100);
    }
    return file;
  }

  private void change(InodeId file, int offset, int length) throws IOException {
    byte[] news = random(offset, length);
    overwrite(file, offset, news);
    content = Arrays.copyOf(content, Math.max(content.length, offset + length));
    System.arraycopy(news, 0, content, offset, length);
  }

  /** Does something when the chunks were read and before they are replaced. */
  private CompactionReport compactWhile(InodeId file, Condition meanwhile) throws IOException {
    ObjectStore interrupted =
        (ObjectStore)
            Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {ObjectStore.class},
                (proxy, method, arguments) -> {
                  Object result = method.invoke(store, arguments);
                  assertThat(!method.getName().equals("putAndWait") || meanwhile.holds()).isTrue();
                  return result;
                });
    try (MetaClient meta = cluster.connect(fileSystem);
        SourceBuckets sources = reads.openSources()) {
      TreeJobContext job = new TreeJobContext(JobCaller.ROOT, file, 1);
      TreeChunkCompactor work =
          new TreeChunkCompactor(
              job,
              reads,
              CompactionStorage.ofCommand(interrupted, sources, WallClock.SYSTEM),
              new NamespaceClient(meta, MetaOptions.DEFAULTS),
              meta,
              new TreeChunkCompactor.CompactionOptions(true, false, false),
              TaskProgressListener.NONE);
      return work.run(reads.inode(file));
    }
  }

  @Test
  void a_tree_gets_few_objects_with_the_same_bytes_holes_and_times() throws IOException {
    InodeId tree = directory(root, "tree");
    InodeId outside = inPieces(root, "outside");
    InodeId file = inPieces(directory(tree, "below"), "file");
    change(file, 2 * BLOCK, BLOCK);
    write(tree, "whole", random(2, 100));
    Inode before = reads.inode(file);
    List<String> old = keysOf(file);

    JsonNode dry = curvefs("compact", fileSystem, "/tree", "--dry-run", "--json").json();
    assertThat(keysOf(file)).isEqualTo(old);
    JsonNode done = curvefs("compact", fileSystem, "/tree", "--json").json();

    for (JsonNode said : List.of(dry, done)) {
      assertThat(said.get("files").asInt()).isEqualTo(2);
      assertThat(said.get("before_objects").asInt()).isEqualTo(6);
      assertThat(said.get("after_objects").asInt()).isEqualTo(3);
      assertThat(said.get("copied_bytes").asInt()).isEqualTo(BLOCK + 10_000);
    }
    assertThat(keysOf(file)).hasSize(2);
    assertThat(keysOf(outside)).hasSize(4);
    assertThat(reads.inode(file)).isEqualTo(before);
    awaitThat(() -> Collections.disjoint(stored(), old));
    assertThat(read(file)).isEqualTo(content);
    assertThat(curvefs("compact", fileSystem, "/tree").out()).contains("nothing was rewritten");
  }

  @Test
  void holes_smaller_than_a_page_are_filled_with_zeros() throws IOException {
    content = random(1, BLOCK + 20_000);
    InodeId file = write(root, "file", content);
    long handle = vfs.handles().open(file, OpenMode.WRITE).handle();
    for (int[] hole : new int[][] {{1022, 2}, {BLOCK - 10, 4095}}) {
      vfs.space().punchHole(handle, hole[0], hole[1]);
      Arrays.fill(content, hole[0], hole[0] + hole[1], (byte) 0);
    }
    vfs.handles().release(handle);
    Inode before = reads.inode(file);

    assertThat(compactWhile(file, () -> true).getRewrittenChunks()).isOne();

    assertThat(reads.chunks(file, 0, 1).get(0).getChunk().getExtentsCount()).isOne();
    assertThat(reads.inode(file))
        .isEqualTo(before.toBuilder().setAllocated(content.length).build());
    assertThat(Arrays.mismatch(read(file), content)).isEqualTo(-1);
    assertThat(compactWhile(file, () -> true).getCompactChunks()).isOne();
  }

  @Test
  void what_is_written_meanwhile_stays_on_top_and_gc_meanwhile_takes_nothing() throws IOException {
    InodeId file = inPieces(root, "file");

    CompactionReport work =
        compactWhile(
            file,
            () -> {
              change(file, 1050, 500); // hides no whole object: metaservers would cut the chunk
              age();
              return curvefs("gc", fileSystem, "--delete", "--json")
                      .json()
                      .get("session_objects")
                      .asInt()
                  == 1;
            });

    assertThat(work.getRewrittenChunks()).isEqualTo(1);
    assertThat(keysOf(file)).hasSize(2);
    assertThat(read(file)).isEqualTo(content);
  }

  @Test
  void a_file_that_is_cut_meanwhile_stays_cut_and_the_copy_goes() throws IOException {
    InodeId file = inPieces(root, "file");

    CompactionReport work =
        compactWhile(
            file,
            () ->
                vfs.attributes()
                        .set(SetAttributes.newBuilder().setInode(file.value()).setLength(2000))
                        .length()
                    == 2000);

    assertThat(work.getChangedChunks()).isEqualTo(1);
    assertThat(read(file)).isEqualTo(Arrays.copyOf(content, 2000));
    awaitThat(() -> Set.copyOf(stored()).equals(Set.copyOf(keysOf(file))));
  }

  @Test
  void clones_go_on_sharing_unless_they_are_asked_for() throws IOException {
    InodeId file = inPieces(root, "file");
    InodeId clone = cloneTo(file, root, "clone");

    assertThat(curvefs("compact", fileSystem).out()).contains("2 chunks may share objects");
    assertThat(keysOf(clone)).isEqualTo(keysOf(file));

    assertThat(curvefs("compact", fileSystem, "/clone", "--clones").exit()).isZero();
    assertThat(keysOf(clone)).hasSize(1);
    assertThat(read(clone)).isEqualTo(content);
    assertThat(read(file)).isEqualTo(content);
  }

  @Test
  void a_chunk_is_compacted_once_its_last_clone_is_gone() throws IOException {
    InodeId file = inPieces(root, "file");
    List<InodeId> directories = new ArrayList<>();
    for (int group : reads.groups()) {
      directories.add(directoryIn(group));
      cloneTo(file, directories.get(directories.size() - 1), "clone");
    }
    List<String> old = keysOf(file);

    for (InodeId directory : directories) {
      assertThat(compactWhile(file, () -> true).getSharedChunks()).isEqualTo(1);
      removeForGood(directory, "clone");
    }

    assertThat(curvefs("compact", fileSystem, "--dry-run").out()).contains("1 chunks would be");
    assertThat(keysOf(file)).isEqualTo(old);
    assertThat(compactWhile(file, () -> true).getRewrittenChunks()).isEqualTo(1);
    awaitThat(() -> Set.copyOf(stored()).equals(Set.copyOf(keysOf(file))));
    assertThat(read(file)).isEqualTo(content);
  }

  @Test
  void a_chunk_that_has_overwritten_all_shared_data_is_compacted_and_its_clone_stays()
      throws IOException {
    InodeId file = inPieces(root, "file");
    InodeId clone = cloneTo(file, root, "clone");
    byte[] cloned = content.clone();
    List<String> old = keysOf(file);
    change(file, 0, content.length);
    awaitThat(() -> reads.chunks(file, 0, 1).get(0).getChunk().getExtentsCount() == 1);
    change(file, 10, 10);

    assertThat(compactWhile(file, () -> true).getRewrittenChunks()).isEqualTo(1);

    awaitThat(() -> stored().size() == Set.copyOf(old).size() + 1);
    assertThat(read(file)).isEqualTo(content);
    assertThat(read(clone)).isEqualTo(cloned);
  }

  @Test
  void a_file_that_misses_an_object_is_named_and_the_others_are_compacted() throws IOException {
    InodeId broken = inPieces(root, "broken");
    InodeId file = inPieces(root, "file");
    store.delete(List.of(keysOf(broken).get(1)));

    Said said = curvefs("compact", fileSystem);

    assertThat(said.exit()).isEqualTo(1);
    assertThat(said.out()).contains("/broken, at offset 0");
    assertThat(keysOf(broken)).hasSize(4);
    assertThat(keysOf(file)).hasSize(1);
  }

  @Test
  void the_metaserver_refuses_a_compaction_that_would_lose_bytes_or_extend_the_data()
      throws IOException {
    InodeId file = inPieces(root, "file");
    List<Extent> extents = reads.chunks(file, 0, 1).get(0).getChunk().getExtentsList();
    Extent hole = Extent.newBuilder().setChunkOffset(5).setLength(2).build();
    Extent pastEnd = extents.get(1).toBuilder().setChunkOffset(content.length).build();

    for (List<Extent> after :
        List.of(
            List.of(extents.get(1)),
            List.of(extents.get(0), hole),
            List.of(extents.get(0), pastEnd))) {
      ReplaceExtents.Builder replace =
          ReplaceExtents.newBuilder()
              .setInode(file.value())
              .addAllBefore(extents)
              .addAllAfter(after);
      assertThatThrownBy(() -> mount.namespace.content().compact(replace, mount.meta.session()))
          .hasMessageContaining("data and holes");
    }
    assertThat(read(file)).isEqualTo(content);
  }
}
