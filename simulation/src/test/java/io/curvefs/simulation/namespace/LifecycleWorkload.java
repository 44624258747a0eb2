package io.curvefs.simulation.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.bulk.BatchRemover;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.SetAttributes;
import io.curvefs.simulation.Scenario;
import io.curvefs.slice.FormatVersion;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Hosts create, link, open, remove and restore entries in shared directories under one quota. Each
 * entry has a unique name and one operation at a time, so every result is known in advance: an
 * operation that is applied twice fails, and one that is lost shows in the next.
 */
public final class LifecycleWorkload extends NamespaceWorkload {
  private static final int OWNERS = 4;
  private static final List<FileType> TYPES =
      List.of(FileType.REGULAR, FileType.REGULAR, FileType.DIRECTORY, FileType.SYMLINK);

  /** Files that their owner removes from the first directory leave the trash early. */
  private static final Deleter OWNER = Deleter.newBuilder().setUid(0).build();

  /** An entry is in neither list during an operation, and never again after an unknown outcome. */
  private final List<Item> present = new ArrayList<>();

  private final List<Item> removed = new ArrayList<>();

  /** Files that may have had several names, and so may be in the trash under another one. */
  private final Set<InodeId> linked = new HashSet<>();

  private List<InodeId> directories = List.of();

  private record Item(Entry entry, FileType type, InodeId id) {}

  public LifecycleWorkload(Scenario scenario) {
    super(scenario, "lifecycle", 3);
  }

  @Override
  void populate() throws ErrorCodeException {
    new QuotaClient(observer.meta()).set(root, Quota.newBuilder().setInodesMax(1000).build());
    directories = createDirectories(3);
    if (observer.meta().routing().getFormatVersion() > FormatVersion.PREVIOUS) {
      observer
          .namespace()
          .setAttributes(
              SetAttributes.newBuilder()
                  .setInode(directories.get(0).value())
                  .setTrashRetention(InodeExtras.newBuilder().setTrashSeconds(1)));
    }
  }

  @Override
  void step(Kernel kernel) {
    switch (present.size() < 3 ? 0 : choose(16)) {
      case 0, 1, 2 -> create(kernel);
      case 3 -> createBatch(kernel);
      case 4 -> link(kernel, take(present));
      case 5, 6 -> remove(kernel, take(present));
      case 7 -> removeBatch(kernel);
      case 8, 9 -> restore(kernel);
      case 10, 11 -> keepOpen(kernel, take(present));
      case 12 -> emptyTrash(kernel);
      case 13 -> changeOwner(kernel, take(present));
      case 14 -> limitOwner(kernel);
      default -> lookUp(kernel, removed.isEmpty() || simulation.chance(0.5) ? present : removed);
    }
  }

  private Item take(List<Item> items) {
    return items.remove(choose(items.size()));
  }

  private void create(Kernel kernel) {
    Entry entry = newEntry(pick(directories));
    FileType type = pick(TYPES);
    attempt("create", entry, () -> present.add(new Item(entry, type, kernel.create(entry, type))));
  }

  private void createBatch(Kernel kernel) {
    InodeId parent = pick(directories);
    List<Entry> entries = List.of(newEntry(parent), newEntry(parent), newEntry(parent));
    CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(parent.value());
    for (Entry entry : entries) {
      Inode.Builder file =
          Inode.newBuilder()
              .setType(FileType.REGULAR)
              .setLength(choose(1000))
              .setUid(choose(OWNERS))
              .setGid(choose(OWNERS));
      batch.addEntriesBuilder().setName(entry.bytes()).setInode(file);
    }
    attempt(
        "create batch",
        entries,
        () -> {
          long id = kernel.namespace().batches().create(batch.build()).value();
          for (Entry entry : entries) {
            present.add(new Item(entry, FileType.REGULAR, new InodeId(id++)));
          }
        });
  }

  private void changeOwner(Kernel kernel, Item item) {
    SetAttributes.Builder set =
        SetAttributes.newBuilder()
            .setInode(item.id.value())
            .setUid(choose(OWNERS))
            .setGid(choose(OWNERS));
    attempt("chown", item, () -> kernel.namespace().setAttributes(set));
    present.add(item);
  }

  /** The first of these starts the counting by owner, among the other operations. */
  private void limitOwner(Kernel kernel) {
    QuotaOwner owner = QuotaOwners.user(1 + choose(OWNERS));
    Quota quota = simulation.chance(0.7) ? Quota.newBuilder().setInodesMax(1000).build() : null;
    Operation set = () -> new QuotaClient(kernel.meta()).setForOwner(owner, quota);
    attempt("limit owner", owner.getId(), set, ErrorCode.WRONG_STATE);
  }

  private void link(Kernel kernel, Item item) {
    if (item.type == FileType.REGULAR) {
      Entry entry = newEntry(pick(directories));
      linked.add(item.id);
      if (attempt("link", entry, () -> kernel.link(item.id, entry)) == Outcome.ACKNOWLEDGED) {
        present.add(new Item(entry, item.type, item.id));
      }
    }
    present.add(item);
  }

  private void remove(Kernel kernel, Item item) {
    Operation remove = () -> DeleterScope.run(OWNER, () -> kernel.remove(item.entry, item.type));
    if (attempt("remove", item, remove) == Outcome.ACKNOWLEDGED) {
      removed.add(item);
    }
  }

  private void removeBatch(Kernel kernel) {
    Item first = pick(present);
    InodeId parent = first.entry.parent();
    List<Item> items =
        present.stream()
            .filter(item -> item.entry.parent().equals(parent) && item.type == first.type)
            .limit(3)
            .toList();
    present.removeAll(items);
    List<BatchRemover.NamedInode> entries = new ArrayList<>();
    for (Item item : items) {
      Inode inode = Inode.newBuilder().setId(item.id.value()).setType(item.type).build();
      entries.add(new BatchRemover.NamedInode(item.entry.bytes(), inode));
    }
    Operation remove =
        () -> {
          kernel.namespace().remover().remove(parent, entries);
          items.forEach(item -> kernel.invalidate(item.entry));
          removed.addAll(items);
        };
    attempt("remove batch", items, remove);
  }

  /** Restores the latest removed entry, which may have been purged. */
  private void restore(Kernel kernel) {
    if (removed.isEmpty() || scenario.fileSystem().getTrashSeconds() == 0) {
      return;
    }
    Item item = removed.remove(removed.size() - 1);
    if (linked.contains(item.id)) {
      removed.add(0, item);
      return;
    }
    Operation restore =
        () -> kernel.namespace().mutator().restore(item.entry.parent(), List.of(item.id));
    Outcome outcome = attempt("restore", item, restore, ErrorCode.ENOENT);
    if (outcome == Outcome.ACKNOWLEDGED) {
      present.add(item);
    } else if (outcome == Outcome.REFUSED) {
      removed.add(0, item);
    }
  }

  private void emptyTrash(Kernel kernel) {
    InodeId directory = pick(directories);
    TrashClient trash = new TrashClient(kernel.meta());
    attempt(
        "empty trash",
        directory,
        () -> {
          for (Inode inode : trash.names(directory).next()) {
            trash.emptyUnlessHeld(List.of(inode));
          }
        });
  }

  /** A file stays readable after its removal by any host, for as long as the session lasts. */
  private void keepOpen(Kernel kernel, Item item) {
    NamespaceClient namespace = kernel.namespace();
    AtomicReference<SessionId> session = new AtomicReference<>();
    Operation open =
        () -> {
          session.set(kernel.meta().session());
          namespace.openCached(item.id);
          namespace.close(item.id);
          namespace.openCached(item.id); // from the cache, if the first open got a lease
        };
    if (item.type != FileType.REGULAR || attempt("open", item, open) != Outcome.ACKNOWLEDGED) {
      present.add(item);
      return;
    }
    Kernel remover = pick(kernels());
    start(remover, () -> remove(remover, item));
    kernel.process().pause(simulation.between(Duration.ofMillis(100), Duration.ofSeconds(20)));
    Operation read = () -> namespace.chunks(item.id, 0, 1);
    if (attempt("read open file", item, read, ErrorCode.ENOENT) == Outcome.REFUSED) {
      attempt(
          "check session",
          item,
          () ->
              assertThat(kernel.meta().session())
                  .as("the session after the open file %s was deleted", item)
                  .isNotEqualTo(session.get()));
    }
    namespace.close(item.id);
  }

  private void lookUp(Kernel kernel, List<Item> items) {
    Item item = pick(items);
    InodeId expected = present.contains(item) ? item.id : null;
    if (kernel.hasCurrentNames(item.type)) {
      items.remove(item);
      attempt(
          "lookup",
          item,
          () ->
              assertThat(kernel.lookup(item.entry))
                  .as("%s on %s", item, kernel)
                  .isEqualTo(expected));
      items.add(0, item);
    }
  }

  @Override
  void checkFinalState() throws Exception {
    Subtree tree = Subtree.read(observer, root);
    tree.checkFileLinks();
    Map<Entry, InodeId> found = tree.inodesByEntry();
    present.forEach(item -> assertThat(found).containsEntry(item.entry, item.id));
    removed.forEach(item -> assertThat(found).doesNotContainKey(item.entry));
    Subtree.checkQuota(scenario, root);
    QuotaClient quotas = new QuotaClient(observer.meta());
    scenario.await(
        "all inodes count for their owners",
        () -> !quotas.countAllOwners(Scenario.LIVENESS_BOUND).isCounting());
  }
}
