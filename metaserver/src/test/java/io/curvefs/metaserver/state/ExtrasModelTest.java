package io.curvefs.metaserver.state;

import static io.curvefs.metaserver.state.Machine.FILE_SYSTEM;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.testing.Invariants;
import io.curvefs.posix.Acl;
import io.curvefs.posix.LockList;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.Create;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.FileLock;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.GetQuotas;
import io.curvefs.proto.GetSharedSlices;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Link;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Mutation;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.Recount;
import io.curvefs.proto.Rename;
import io.curvefs.proto.Restore;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetLock;
import io.curvefs.proto.SetQuota;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.Slice;
import io.curvefs.slice.ReferencedObjectSet;
import io.curvefs.testing.TestSeed;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Random operations on quotas, promised space, shared objects, ACLs and locks, compared with a
 * model. Recounts lag behind, and quotas change between the plan of a request and its entry. What
 * names are refused with is for {@link NamespaceRowsModelTest}.
 */
@Tag("extended")
class ExtrasModelTest {
  private static final int STEPS = 400;
  private static final int STEPS_PER_CHECK = 20;
  private static final int ALL = 10_000;

  /** One that a mode could stand for, and one with a mask. */
  private static final List<Acl> ACLS =
      Stream.of("", "10000000ffffffff")
          .map(mask -> "0200000001000000ffffffff04000500ffffffff" + mask + "20000000ffffffff")
          .map(hex -> new Acl(ByteString.fromHex(hex)))
          .toList();

  private static final class Node {
    final long id;

    /** Null: a directory. */
    FileModel file;

    Quota quota;
    int mode = 0755;
    Acl acl;
    Acl defaultAcl;
    List<FileLock> locks = List.of();

    Node(long id) {
      this.id = id;
    }
  }

  private record Name(Node parent, ByteString text, Node node) {}

  private final Machine machine = new Machine(3);
  private final Random random = new Random();
  private final Node root = new Node(InodeId.ROOT.value());
  private final List<Name> names = new ArrayList<>();
  private final List<Name> trash = new ArrayList<>();
  private final Set<Long> linked = new HashSet<>();
  private final List<Integer> sessions = new ArrayList<>(List.of(Machine.SESSION));

  /** A recount that has read its directory, and has not changed anything yet. */
  private Mutation.Builder recounting;

  static LongStream seeds() {
    return LongStream.of(TestSeed.range(25));
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void behaves_as_the_model_and_replays_to_the_same_bytes(long seed) throws Exception {
    random.setSeed(seed);
    for (int step = 1; step <= STEPS; step++) {
      step();
      if (step % STEPS_PER_CHECK == 0) {
        Invariants.check(FILE_SYSTEM, List.of(machine.rows), linked);
        nodes(node -> true).forEach(this::compare);
        compareGarbage();
      }
    }
    compareQuotas();
    assertThat(machine.replay().dump()).isEqualTo(machine.rows.dump());
  }

  private void step() throws ErrorCodeException {
    machine.session = pick(sessions);
    machine.hasTrash = random.nextBoolean();
    machine.mayBeOpen = random.nextInt(4) == 0;
    List<Node> files = nodes(node -> node.file != null);
    switch (files.isEmpty() ? 0 : random.nextInt(25)) {
      case 0, 1, 2 -> create();
      case 3 -> remove(pick(names));
      case 4, 5 -> rename(pick(names));
      case 6 -> exchange(pick(names), pick(names));
      case 7 -> linkOrRestore(pick(files));
      case 8 -> setQuota();
      case 9, 10 -> recount();
      case 11, 12, 13, 14, 15 -> pick(files).file.change(random);
      case 16 -> pick(files).file.takeFrom(pick(files).file);
      case 17 -> setSecurityAttributes(pick(nodes(node -> true)));
      case 18, 19, 20 -> lock(files.get(random.nextInt(Math.min(2, files.size()))));
      case 21 -> changeOwner(pick(nodes(node -> true)));
      case 22, 23 -> countOwners();
      default -> changeSessions();
    }
  }

  private void changeOwner(Node node) throws ErrorCodeException {
    SetAttributes.Builder set =
        SetAttributes.newBuilder()
            .setInode(node.id)
            .setUid(random.nextInt(3))
            .setGid(random.nextInt(3));
    apply(machine.plan(MutateRequest.newBuilder().setSetAttributes(set)));
  }

  /** Steps are small, so that most changes happen while only some inodes are counted. */
  private void countOwners() {
    Mutation.Builder step = Mutation.newBuilder().setFileSystem(FILE_SYSTEM);
    Recount.Builder recount =
        step.addEffectsBuilder().getRecountBuilder().setDirectory(pick(nodes(node -> true)).id);
    if (random.nextInt(12) == 0) {
      recount.getOwnersBuilder().setRestart(true);
    } else {
      recount.getOwnersBuilder().setInodesMax(1 + random.nextInt(3));
    }
    apply(LogEntry.newBuilder().setMutation(step));
  }

  private <T> T pick(List<T> list) {
    return list.get(random.nextInt(list.size()));
  }

  private List<Node> nodes(Predicate<Node> which) {
    return Stream.concat(Stream.of(root), names.stream().map(Name::node))
        .distinct()
        .filter(which)
        .toList();
  }

  private Node anyDirectory() {
    return pick(nodes(node -> node.file == null));
  }

  private ByteString newName() {
    return ByteString.copyFromUtf8("n" + machine.log.size());
  }

  private boolean isBelow(Node ancestor, Node node) {
    return node == ancestor
        || names.stream().anyMatch(name -> name.node == node && isBelow(ancestor, name.parent));
  }

  private Outcome apply(LogEntry.Builder entry) {
    Outcome outcome = machine.apply(entry);
    assertThat(outcome.getKind()).as("%s", entry).isEqualTo(Outcome.Kind.APPLIED);
    return outcome;
  }

  private Outcome executeLate(MutateRequest.Builder request) throws ErrorCodeException {
    LogEntry.Builder entry = machine.plan(request);
    if (random.nextInt(4) == 0) {
      setQuota();
      for (int steps = random.nextInt(6); steps > 0; steps--) {
        recount();
      }
    }
    return apply(entry);
  }

  private void create() throws ErrorCodeException {
    Node parent = anyDirectory();
    boolean isFile = random.nextInt(5) < 3;
    int mode = random.nextInt(01000);
    int umask = random.nextInt(01000);
    Create.Builder create =
        Create.newBuilder()
            .setParent(parent.id)
            .setName(newName())
            .setType(isFile ? FileType.REGULAR : FileType.DIRECTORY)
            .setMode(mode & ~umask)
            .setMasked(mode & umask);
    Node node =
        new Node(executeLate(MutateRequest.newBuilder().setCreate(create)).getInode().getId());
    Acl inherited = parent.defaultAcl;
    node.file = isFile ? new FileModel(machine, node.id) : null;
    node.mode = mode & (inherited == null ? ~umask : inherited.permissions());
    node.acl = inherited == null || inherited.isMinimal() ? null : inherited;
    node.defaultAcl = isFile ? null : inherited;
    names.add(new Name(parent, create.getName(), node));
  }

  private void remove(Name name) throws ErrorCodeException {
    if (names.stream().anyMatch(child -> child.parent == name.node)) {
      return;
    }
    MutateRequest.Builder request = MutateRequest.newBuilder();
    if (name.node.file == null) {
      request.getRemoveDirBuilder().setParent(name.parent.id).setName(name.text);
    } else {
      request.getUnlinkBuilder().setParent(name.parent.id).setName(name.text);
    }
    executeLate(request);
    drop(name);
  }

  private void drop(Name name) {
    names.remove(name);
    if (machine.hasTrash && names.stream().noneMatch(other -> other.node == name.node)) {
      trash.add(name);
    }
  }

  private static Rename.Builder renaming(Name from, Name to) {
    return Rename.newBuilder()
        .setParent(from.parent.id)
        .setName(from.text)
        .setNewParent(to.parent.id)
        .setNewName(to.text);
  }

  private void rename(Name from) throws ErrorCodeException {
    Name other = pick(names);
    boolean replaces =
        from.node != other.node
            && from.node.file != null
            && other.node.file != null
            && random.nextBoolean();
    Name to = replaces ? other : new Name(anyDirectory(), newName(), from.node);
    if (!isBelow(from.node, to.parent)) {
      executeLate(MutateRequest.newBuilder().setRename(renaming(from, to)));
      names.set(names.indexOf(from), new Name(to.parent, to.text, from.node));
      if (replaces) {
        drop(other);
      }
    }
  }

  private void exchange(Name one, Name other) throws ErrorCodeException {
    if (!isBelow(one.node, other.parent) && !isBelow(other.node, one.parent)) {
      executeLate(MutateRequest.newBuilder().setExchange(renaming(one, other)));
      int otherAt = names.indexOf(other);
      names.set(names.indexOf(one), new Name(one.parent, one.text, other.node));
      names.set(otherAt, new Name(other.parent, other.text, one.node));
    }
  }

  private void linkOrRestore(Node file) throws ErrorCodeException {
    Node parent = anyDirectory();
    if (!trash.isEmpty()) {
      Name last = trash.remove(random.nextInt(trash.size()));
      if (names.stream().noneMatch(name -> name.text.equals(last.text))) {
        executeLate(
            MutateRequest.newBuilder()
                .setRestore(Restore.newBuilder().setParent(parent.id).addInodes(last.node.id)));
        names.add(new Name(parent, last.text, last.node));
      }
    } else if (random.nextInt(3) == 0) {
      Name name = new Name(parent, newName(), file);
      executeLate(
          MutateRequest.newBuilder()
              .setLink(
                  Link.newBuilder().setInode(file.id).setParent(parent.id).setName(name.text)));
      names.add(name);
      linked.add(file.id);
    }
  }

  private void setQuota() throws ErrorCodeException {
    List<Node> limited = nodes(node -> node.quota != null);
    Node directory = limited.size() > random.nextInt(4) ? pick(limited) : anyDirectory();
    SetQuota.Builder set = SetQuota.newBuilder().setDirectory(directory.id);
    if (directory.quota == null || random.nextInt(4) == 0) {
      set.getQuotaBuilder().setBytesMax(random.nextInt(3));
    }
    LogEntry.Builder entry = machine.plan(MutateRequest.newBuilder().setSetQuota(set));
    entry.getMutationBuilder().clearRequest(); // it would outdate one that is planned in its slot
    apply(entry);
    directory.quota = set.hasQuota() ? set.getQuota() : null;
  }

  /** Half of what a leader does for one directory: it reads it, or hands its trees down. */
  private void recount() {
    List<RowView.Row> rows = machine.rows.scan(RowKeys.recounts(FILE_SYSTEM), null, ALL);
    if (recounting != null) {
      apply(LogEntry.newBuilder().setMutation(recounting));
      recounting = null;
    } else if (!rows.isEmpty()) {
      Recount recount = RowView.parse(pick(rows).value(), Recount.parser());
      InodeId id = new InodeId(recount.getDirectory());
      recounting = Mutation.newBuilder().setFileSystem(FILE_SYSTEM);
      for (DirectoryEntry entry : machine.namespace().list(id, ByteString.EMPTY, ALL)) {
        recounting
            .addEffectsBuilder()
            .getSetTreesBuilder()
            .setInode(entry.getDentry().getChild())
            .setParent(id.value())
            .setName(entry.getName())
            .addAllTrees(machine.namespace().inode(id).getExtras().getTreesList());
      }
      recounting.addEffectsBuilder().setRecount(recount);
    }
  }

  private void setSecurityAttributes(Node node) throws ErrorCodeException {
    int mode = random.nextInt(01000);
    Acl acl = random.nextInt(4) == 0 ? null : pick(ACLS).withMode(mode);
    ByteString bytes = acl == null ? ByteString.EMPTY : acl.bytes();
    SetSecurityAttributes.Builder set = SetSecurityAttributes.newBuilder().setInode(node.id);
    if (node.file == null && random.nextInt(4) > 0) {
      set.setDefaultAcl(bytes);
      node.defaultAcl = acl;
    } else {
      set.setAcl(bytes);
      node.acl = acl == null || acl.isMinimal() ? null : acl;
      node.mode = acl == null ? node.mode : mode;
    }
    apply(machine.plan(MutateRequest.newBuilder().setSetSecurityAttributes(set)));
  }

  private void lock(Node file) throws ErrorCodeException {
    int first = random.nextInt(10);
    FileLock lock =
        FileLock.newBuilder()
            .setSession(machine.session)
            .setOwner(random.nextInt(2))
            .setFlock(random.nextInt(4) == 0)
            .setTypeValue(random.nextInt(3))
            .setFirst(first)
            .setLast(first + random.nextInt(6))
            .build();
    MutateRequest.Builder request =
        MutateRequest.newBuilder()
            .setSetLock(
                SetLock.newBuilder().setInode(file.id).setLock(lock.toBuilder().clearSession()));
    if (LockList.conflict(file.locks, lock) == null) {
      file.locks = LockList.with(file.locks, lock);
      apply(machine.plan(request));
    } else {
      assertThatThrownBy(() -> machine.plan(request))
          .isInstanceOfSatisfying(
              ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EAGAIN));
    }
  }

  private void changeSessions() throws ErrorCodeException {
    if (sessions.size() < 3) {
      int session = Machine.SESSION + machine.log.size();
      apply(LogEntry.newBuilder().setAdmitSession(AdmitSession.newBuilder().setSession(session)));
      sessions.add(session);
      return;
    }
    int over = machine.session;
    FileLock.Builder late = FileLock.newBuilder().setType(FileLock.Type.SHARED);
    LogEntry.Builder underWay =
        machine.plan(
            MutateRequest.newBuilder()
                .setSetLock(SetLock.newBuilder().setInode(root.id).setLock(late)));
    apply(LogEntry.newBuilder().setExpireSession(ExpireSession.newBuilder().setSession(over)));
    assertThat(machine.apply(underWay).getKind()).isNotEqualTo(Outcome.Kind.APPLIED);
    sessions.remove(Integer.valueOf(over));
    for (Name name : Stream.concat(names.stream(), trash.stream()).toList()) {
      name.node.locks = name.node.locks.stream().filter(lock -> lock.getSession() != over).toList();
    }
  }

  private void compare(Node node) {
    Inode inode = machine.namespace().inode(new InodeId(node.id));
    assertThat(inode.getMode()).as("mode of %d", node.id).isEqualTo(node.mode);
    assertThat(inode.getExtras().getAcl())
        .isEqualTo(node.acl == null ? ByteString.EMPTY : node.acl.bytes());
    assertThat(inode.getExtras().getDefaultAcl())
        .isEqualTo(node.defaultAcl == null ? ByteString.EMPTY : node.defaultAcl.bytes());
    assertThat(FileLockRows.of(machine.rows, FILE_SYSTEM, node.id)).isEqualTo(node.locks);
    if (node.file != null) {
      node.file.compare();
    }
  }

  /** Garbage that a file needs is marked as shared, and the group says that it is in use. */
  private void compareGarbage() {
    ReferencedObjectSet needed = new ReferencedObjectSet();
    nodes(node -> node.file != null).forEach(node -> needed.addAll(node.file.objects()));
    for (RowView.Row row : machine.rows.scan(RowKeys.garbage(FILE_SYSTEM), null, ALL)) {
      Garbage garbage = RowView.parse(row.value(), Garbage.parser());
      ReferencedObjectSet deleted = new ReferencedObjectSet();
      garbage.getSlicesList().forEach(deleted::add);
      if (garbage.getShared()) {
        GetSharedSlices ask =
            GetSharedSlices.newBuilder()
                .setFileSystem(FILE_SYSTEM)
                .addAllSlices(garbage.getSlicesList())
                .build();
        ReferencedObjectSet used = new ReferencedObjectSet();
        SharedSliceIndex.findReferenced(machine.rows, ask).getUsedList().forEach(used::add);
        deleted.removeAll(used);
      }
      List<Slice> all = deleted.toSlices();
      deleted.removeAll(needed);
      assertThat(deleted.toSlices()).as("what is deleted, without what is needed").isEqualTo(all);
    }
  }

  /** Files that have had several names are removed first: where they count, history decides. */
  private void compareQuotas() throws ErrorCodeException {
    machine.session = sessions.get(0);
    for (Name name : List.copyOf(names)) {
      if (linked.contains(name.node.id)) {
        remove(name);
      }
    }
    for (int steps = 0;
        recounting != null || !machine.rows.scan(RowKeys.recounts(FILE_SYSTEM), null, 1).isEmpty();
        steps++) {
      assertThat(steps).as("steps of recounts").isLessThan(ALL);
      recount();
    }
    List<QuotaUse> expected = new ArrayList<>();
    for (Node directory : nodes(node -> node.quota != null)) {
      List<Node> below = nodes(node -> isBelow(directory, node));
      long bytes =
          below.stream().mapToLong(node -> node.file == null ? 0 : node.file.charge()).sum();
      expected.add(
          QuotaUse.newBuilder()
              .setDirectory(directory.id)
              .setQuota(directory.quota)
              .setInodes(below.size())
              .setBytes(bytes)
              .build());
    }
    assertThat(
            QuotaRows.read(machine.rows, FILE_SYSTEM, GetQuotas.getDefaultInstance())
                .getQuotasList())
        .containsExactlyInAnyOrderElementsOf(expected);
  }
}
