package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.EmptyTrash;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Link;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.RemoveDir;
import io.curvefs.proto.Rename;
import io.curvefs.proto.Restore;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Unlink;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.slice.VisibleExtents;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Tag;

/** Random operations, compared with a file system made of plain Java maps. */
class NamespaceRowsModelTest {
  private static final int STEPS = 400;
  private static final String[] NAMES = {"a", "b", "c", "d"};

  /** Offsets around which files are written and cut: the beginning, and the seams of chunks. */
  private static final long[] PLACES = {
    0, ChunkLayout.CHUNK_BYTES - 3L, 2L * ChunkLayout.CHUNK_BYTES - 5
  };

  private static final class Node {
    final long id;
    final FileType type;
    int links;
    long length;
    final Map<String, Node> children = new TreeMap<>();

    /** What each written byte shows: slice * 1000 + offset in it. Absent: zero. */
    final Map<Long, Long> bytes = new HashMap<>();

    Node(long id, FileType type) {
      this.id = id;
      this.type = type;
    }
  }

  /** Something in the trash, and the last name that it had. */
  private record Trashed(Node node, long parent, String name, long time) {}

  private final Node root = new Node(1, FileType.DIRECTORY);
  private final List<Node> directories = new ArrayList<>(List.of(root));
  private final List<Node> files = new ArrayList<>();
  private final List<Trashed> trash = new ArrayList<>();
  private long nextSlice = 1;

  @Property(tries = 60)
  @Tag("extended")
  void behaves_as_the_model_and_replays_to_the_same_bytes(@ForAll long seed) throws Exception {
    NamespaceRowsModelTest model = new NamespaceRowsModelTest();
    Machine machine = new Machine(3);
    Random random = new Random(seed);
    for (int step = 0; step < STEPS; step++) {
      machine.hasTrash = random.nextInt(4) > 0;
      machine.mayBeOpen = random.nextInt(4) == 0;
      model.step(machine, random);
    }
    model.compare(machine, model.root);
    model.compareTrash(machine);
    Invariants.check(Machine.FILE_SYSTEM, List.of(machine.rows));
    assertThat(machine.replay().dump()).isEqualTo(machine.rows.dump());
  }

  private void step(Machine machine, Random random) throws Exception {
    switch (random.nextInt(12)) {
      case 0, 1 -> create(machine, random, FileType.REGULAR);
      case 2 -> create(machine, random, FileType.DIRECTORY);
      case 3 -> unlink(machine, random);
      case 4 -> removeDir(machine, random);
      case 5 -> link(machine, random);
      case 6 -> rename(machine, random);
      case 7 -> write(machine, random);
      case 8 -> restore(machine, random);
      case 9 -> emptyTrash(machine, random);
      case 10 -> exchange(machine, random);
      default -> truncate(machine, random);
    }
  }

  private static <T> T pick(List<T> list, Random random) {
    return list.get(random.nextInt(list.size()));
  }

  private static String name(Random random) {
    return NAMES[random.nextInt(NAMES.length)];
  }

  private static ByteString bytes(String name) {
    return ByteString.copyFromUtf8(name);
  }

  /** What the machine answers, as the refusal or null. */
  private static ErrorCode refusal(Machine machine, MutateRequest.Builder request) {
    try {
      assertThat(machine.execute(request).getKind()).isEqualTo(Outcome.Kind.APPLIED);
      return null;
    } catch (ErrorCodeException e) {
      return e.errorCode();
    }
  }

  private void create(Machine machine, Random random, FileType type) throws Exception {
    Node parent = pick(directories, random);
    String name = name(random);
    MutateRequest.Builder request =
        MutateRequest.newBuilder()
            .setCreate(
                Create.newBuilder()
                    .setParent(parent.id)
                    .setName(bytes(name))
                    .setType(type)
                    .setMode(0644));
    if (parent.children.containsKey(name)) {
      assertThat(refusal(machine, request)).isEqualTo(ErrorCode.EEXIST);
      return;
    }
    Outcome outcome = machine.execute(request);
    Node node = new Node(outcome.getInode().getId(), type);
    node.links = 1;
    parent.children.put(name, node);
    (type == FileType.DIRECTORY ? directories : files).add(node);
  }

  private void unlink(Machine machine, Random random) {
    Node parent = pick(directories, random);
    String name = name(random);
    Node child = parent.children.get(name);
    ErrorCode expected =
        child == null
            ? ErrorCode.ENOENT
            : child.type == FileType.DIRECTORY ? ErrorCode.EISDIR : null;
    assertThat(
            refusal(
                machine,
                MutateRequest.newBuilder()
                    .setUnlink(Unlink.newBuilder().setParent(parent.id).setName(bytes(name)))))
        .isEqualTo(expected);
    if (expected == null) {
      parent.children.remove(name);
      drop(machine, child, parent, name);
    }
  }

  private void drop(Machine machine, Node file, Node parent, String name) {
    if (--file.links == 0) {
      files.remove(file);
      keep(machine, file, parent, name);
    }
  }

  private void keep(Machine machine, Node removed, Node parent, String name) {
    if (machine.hasTrash) {
      trash.add(new Trashed(removed, parent.id, name, machine.time().getSeconds()));
    }
  }

  /** Brings back one or two, which may want the same name. */
  private void restore(Machine machine, Random random) {
    if (trash.isEmpty()) {
      return;
    }
    Node parent = pick(directories, random);
    Set<Trashed> some = new LinkedHashSet<>(List.of(pick(trash, random), pick(trash, random)));
    Set<String> names = some.stream().map(Trashed::name).collect(Collectors.toSet());
    boolean taken =
        names.size() < some.size() || names.stream().anyMatch(parent.children::containsKey);
    Restore.Builder restore = Restore.newBuilder().setParent(parent.id);
    some.forEach(trashed -> restore.addInodes(trashed.node.id));
    assertThat(refusal(machine, MutateRequest.newBuilder().setRestore(restore)))
        .isEqualTo(taken ? ErrorCode.EEXIST : null);
    if (!taken) {
      for (Trashed trashed : some) {
        trash.remove(trashed);
        trashed.node.links = 1;
        parent.children.put(trashed.name, trashed.node);
        (trashed.node.type == FileType.DIRECTORY ? directories : files).add(trashed.node);
      }
    }
  }

  /** Of some that were there, those up to a time; now and then the orphans that they become go. */
  private void emptyTrash(Machine machine, Random random) {
    if (trash.isEmpty()) {
      return;
    }
    long until = pick(trash, random).time;
    List<Trashed> some = trash.stream().filter(trashed -> random.nextBoolean()).toList();
    EmptyTrash.Builder empty = EmptyTrash.newBuilder().setUntil(until).addInodes(1L << 60);
    some.forEach(trashed -> empty.addInodes(trashed.node.id));
    assertThat(refusal(machine, MutateRequest.newBuilder().setEmptyTrash(empty))).isNull();
    trash.removeIf(trashed -> trashed.time <= until && some.contains(trashed));
    if (random.nextBoolean()) {
      machine.reclaim(
          machine.rows.scan(RowKeys.orphans(), null, 1000).stream()
              .map(orphan -> RowKeys.inodeOf(orphan.key()))
              .toList());
    }
  }

  private void removeDir(Machine machine, Random random) {
    Node parent = pick(directories, random);
    String name = name(random);
    Node child = parent.children.get(name);
    ErrorCode expected =
        child == null
            ? ErrorCode.ENOENT
            : child.type != FileType.DIRECTORY
                ? ErrorCode.ENOTDIR
                : child.children.isEmpty() ? null : ErrorCode.ENOTEMPTY;
    assertThat(
            refusal(
                machine,
                MutateRequest.newBuilder()
                    .setRemoveDir(
                        RemoveDir.newBuilder().setParent(parent.id).setName(bytes(name)))))
        .isEqualTo(expected);
    if (expected == null) {
      parent.children.remove(name);
      directories.remove(child);
      child.links = 0;
      keep(machine, child, parent, name);
    }
  }

  private void link(Machine machine, Random random) {
    if (files.isEmpty()) {
      return;
    }
    Node file = pick(files, random);
    Node parent = pick(directories, random);
    String name = name(random);
    ErrorCode expected = parent.children.containsKey(name) ? ErrorCode.EEXIST : null;
    assertThat(
            refusal(
                machine,
                MutateRequest.newBuilder()
                    .setLink(
                        Link.newBuilder()
                            .setInode(file.id)
                            .setParent(parent.id)
                            .setName(bytes(name)))))
        .isEqualTo(expected);
    if (expected == null) {
      parent.children.put(name, file);
      file.links++;
    }
  }

  private void rename(Machine machine, Random random) {
    Node from = pick(directories, random);
    Node to = pick(directories, random);
    String name = name(random);
    String newName = name(random);
    Node moved = from.children.get(name);
    Node target = to.children.get(newName);
    boolean mayReplace = random.nextInt(4) > 0;
    ErrorCode expected =
        moved != null && target != null && !mayReplace
            ? ErrorCode.EEXIST
            : renameRefusal(moved, to, target);
    Rename.Builder rename =
        Rename.newBuilder()
            .setParent(from.id)
            .setName(bytes(name))
            .setNewParent(to.id)
            .setNewName(bytes(newName));
    MutateRequest.Builder request = MutateRequest.newBuilder();
    assertThat(
            refusal(
                machine, mayReplace ? request.setRename(rename) : request.setRenameToNew(rename)))
        .isEqualTo(expected);
    if (expected != null || moved == target) {
      return;
    }
    from.children.remove(name);
    to.children.put(newName, moved);
    if (target != null && target.type == FileType.DIRECTORY) {
      directories.remove(target);
      target.links = 0;
      keep(machine, target, to, newName);
    } else if (target != null) {
      drop(machine, target, to, newName);
    }
  }

  private void exchange(Machine machine, Random random) {
    Node here = pick(directories, random);
    Node there = pick(directories, random);
    String name = name(random);
    String otherName = name(random);
    Node one = here.children.get(name);
    Node other = there.children.get(otherName);
    ErrorCode expected =
        one == null || other == null
            ? ErrorCode.ENOENT
            : isBelow(one, there) || isBelow(other, here) ? ErrorCode.EINVAL : null;
    Rename.Builder names =
        Rename.newBuilder()
            .setParent(here.id)
            .setName(bytes(name))
            .setNewParent(there.id)
            .setNewName(bytes(otherName));
    assertThat(refusal(machine, MutateRequest.newBuilder().setExchange(names))).isEqualTo(expected);
    if (expected == null) {
      here.children.put(name, other);
      there.children.put(otherName, one);
    }
  }

  private static ErrorCode renameRefusal(Node moved, Node to, Node target) {
    if (moved == null) {
      return ErrorCode.ENOENT;
    }
    if (moved == target) {
      return null;
    }
    boolean directory = moved.type == FileType.DIRECTORY;
    if (directory && isBelow(moved, to)) {
      return ErrorCode.EINVAL;
    }
    if (target == null) {
      return null;
    }
    if (directory && target.type != FileType.DIRECTORY) {
      return ErrorCode.ENOTDIR;
    }
    if (!directory && target.type == FileType.DIRECTORY) {
      return ErrorCode.EISDIR;
    }
    return target.children.isEmpty() ? null : ErrorCode.ENOTEMPTY;
  }

  private static boolean isBelow(Node ancestor, Node node) {
    return ancestor == node
        || ancestor.children.values().stream()
            .anyMatch(child -> child.type == FileType.DIRECTORY && isBelow(child, node));
  }

  /** One with a name or, as who has it open sees it, one in the trash; null: there is none. */
  private Node anyFile(Random random) {
    List<Node> all = new ArrayList<>(files);
    trash.stream()
        .map(Trashed::node)
        .filter(node -> node.type == FileType.REGULAR)
        .forEach(all::add);
    return all.isEmpty() ? null : pick(all, random);
  }

  private void write(Machine machine, Random random) throws Exception {
    Node file = anyFile(random);
    if (file == null) {
      return;
    }
    long slice = nextSlice++;
    long offset = PLACES[random.nextInt(PLACES.length)] + random.nextInt(4);
    int length = 1 + random.nextInt(6);
    CommitExtents.Builder commit = CommitExtents.newBuilder().setInode(file.id);
    int done = 0;
    while (done < length) {
      long at = offset + done;
      int count =
          (int) Math.min(length - done, ChunkLayout.CHUNK_BYTES - at % ChunkLayout.CHUNK_BYTES);
      commit.addChunks(
          ChunkExtents.newBuilder()
              .setIndex(ChunkLayout.chunkIndex(at))
              .addExtents(
                  Extent.newBuilder()
                      .setChunkOffset(ChunkLayout.chunkOffset(at))
                      .setLength(count)
                      .setSlice(slice)
                      .setSliceOffset(done)
                      .setSliceLength(length)));
      done += count;
    }
    machine.execute(MutateRequest.newBuilder().setCommit(commit.setLength(offset + length)));
    for (int i = 0; i < length; i++) {
      file.bytes.put(offset + i, slice * 1000 + i);
    }
    file.length = Math.max(file.length, offset + length);
  }

  private void truncate(Machine machine, Random random) {
    Node file = anyFile(random);
    if (file == null) {
      return;
    }
    long length = PLACES[random.nextInt(PLACES.length)] + random.nextInt(6);
    ErrorCode refusal =
        refusal(
            machine,
            MutateRequest.newBuilder()
                .setSetAttributes(SetAttributes.newBuilder().setInode(file.id).setLength(length)));
    if (file.links == 0 && !machine.mayBeOpen) {
      assertThat(refusal).as("what is in the trash stays as it was").isEqualTo(ErrorCode.ENOENT);
      return;
    }
    assertThat(refusal).isNull();
    file.bytes.keySet().removeIf(offset -> offset >= length);
    file.length = length;
  }

  private void compareTrash(Machine machine) {
    for (Trashed trashed : trash) {
      var seen = machine.namespace().inode(new InodeId(trashed.node.id)).getTrashed();
      assertThat(seen.getParent()).isEqualTo(trashed.parent);
      assertThat(seen.getName().toStringUtf8()).isEqualTo(trashed.name);
      compare(machine, trashed.node);
    }
  }

  private void compare(Machine machine, Node node) {
    NamespaceRows namespace = machine.namespace();
    Inode inode = namespace.inode(new InodeId(node.id));
    assertThat(inode.getType()).isEqualTo(node.type);
    if (node.type == FileType.DIRECTORY) {
      List<String> names =
          namespace.list(new InodeId(node.id), ByteString.EMPTY, 100).stream()
              .map(entry -> entry.getName().toStringUtf8())
              .toList();
      assertThat(names).containsExactlyElementsOf(node.children.keySet());
      node.children.values().forEach(child -> compare(machine, child));
      return;
    }
    assertThat(inode.getNlink()).isEqualTo(node.links);
    assertThat(inode.getLength()).isEqualTo(node.length);
    Map<Long, Long> shown = new HashMap<>();
    for (NamespaceRows.IndexedChunk chunk : namespace.chunksFrom(inode, 0, 10)) {
      for (Extent piece : VisibleExtents.of(chunk.chunk().getExtentsList()).flattened()) {
        for (int i = 0; i < piece.getLength(); i++) {
          long at = (long) chunk.index() * ChunkLayout.CHUNK_BYTES + piece.getChunkOffset() + i;
          shown.put(at, piece.getSlice() * 1000 + piece.getSliceOffset() + i);
        }
      }
    }
    assertThat(shown).isEqualTo(node.bytes);
  }
}
