package io.curvefs.simulation.namespace;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.LeasedEntry;
import io.curvefs.client.meta.cache.ListingState;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SplitChecker;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/**
 * What Linux does between a host's programs and its mount: it caches the names that the mount pins,
 * and serializes the changes to each directory.
 */
final class Kernel {
  private static final Duration WAKE_UP_DELAY_MAX = Duration.ofMillis(300);

  private final SimulatedProcess process;
  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final KernelAttributes attributes;
  private final Map<Entry, CachedName> names = new HashMap<>();
  private final Map<InodeId, Semaphore> directoryLocks = new HashMap<>();

  private record CachedName(InodeId child, long expiresAt) {}

  enum RenameMode {
    REPLACE,
    NO_REPLACE,
    EXCHANGE
  }

  @FunctionalInterface
  private interface Change<T> {
    T run() throws ErrorCodeException;
  }

  Kernel(SimulatedMount mount) {
    this.process = mount.process();
    this.namespace = mount.namespace();
    this.meta = mount.meta();
    this.attributes = new KernelAttributes(mount);
  }

  KernelAttributes attributes() {
    return attributes;
  }

  SimulatedProcess process() {
    return process;
  }

  MetaClient meta() {
    return meta;
  }

  NamespaceClient namespace() {
    return namespace;
  }

  /** Without leases, only the names of regular files are current. */
  boolean hasCurrentNames(FileType type) {
    return namespace.cachePolicy().unleasedNameTimeout(type == FileType.REGULAR).isZero();
  }

  /** Drops a cached name, as the mount requests after a tree job has changed it. */
  void invalidate(Entry entry) {
    names.remove(entry);
  }

  /** Returns the inode of a name, or null if the name does not exist. */
  @Nullable InodeId lookup(Entry entry) throws ErrorCodeException {
    return lookup(entry, false);
  }

  private @Nullable InodeId lookup(Entry entry, boolean needsAttributes) throws ErrorCodeException {
    CachedName cached = names.get(entry);
    if (cached != null && cached.expiresAt - process.nanoTime() > 0) {
      process.simulation().count("lookups.pinned");
      return cached.child;
    }
    if (namespace.isLeased(entry.parent(), entry.bytes())) {
      process.simulation().count("lookups.leased");
    }
    KernelAttributes.Lookup lookup = attributes.beginLookup();
    InodeId child;
    try {
      child = namespace.child(entry.parent(), entry.bytes());
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
      return null;
    }
    try {
      attributes.endLookup(lookup, child);
    } catch (ErrorCodeException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (needsAttributes) {
        throw e;
      }
      return child; // the name was valid, even if the inode has been removed since
    }
    pinAtRandom(entry, child, null, 0.8);
    return child;
  }

  /** Returns the attributes of a name that exists. */
  Attributes stat(Entry entry) throws ErrorCodeException {
    return attributes.stat(Objects.requireNonNull(lookup(entry, true)));
  }

  /** A mount pins only in quiet or private directories, but consistency must not depend on that. */
  private void pinAtRandom(Entry entry, InodeId child, LeasedEntry listed, double chance) {
    if (process.simulation().chance(chance)
        && (process.simulation().chance(0.5)
            ? namespace.pinName(entry.parent(), entry.bytes(), child, listed, () -> {})
            : namespace.pinPrivateName(entry.parent(), entry.bytes(), child, listed, () -> {}))) {
      long timeout = KernelNameTracker.TIMEOUT_MAX.toNanos();
      long startDelay = process.random().nextLong(timeout / 2);
      names.put(entry, new CachedName(child, process.nanoTime() + startDelay + timeout));
    }
  }

  SortedMap<String, Dentry> list(InodeId directory) throws ErrorCodeException {
    SortedMap<String, Dentry> entries = new TreeMap<>();
    Map<String, LeasedEntry> leased = new HashMap<>();
    ListingState listing = namespace.beginListing();
    for (ByteString after = ByteString.EMPTY; after != null; ) {
      DirectoryPage page = namespace.list(directory, after, listing);
      for (int i = 0; i < page.entries().size(); i++) {
        String name = page.entries().get(i).getName().toStringUtf8();
        entries.put(name, page.entries().get(i).getDentry());
        leased.put(name, page.leasedAt(i));
      }
      after = page.resumeAfter();
    }
    entries.forEach(
        (name, dentry) ->
            pinAtRandom(
                new Entry(directory, name), new InodeId(dentry.getChild()), leased.get(name), 0.2));
    return entries;
  }

  @CanIgnoreReturnValue
  InodeId create(Entry entry, FileType type) throws ErrorCodeException {
    Create.Builder create = request(entry, type);
    if (type != FileType.REGULAR) {
      InodeId made = change(List.of(entry), () -> namespace.mutator().create(create)).id();
      pinAtRandom(entry, made, null, 0.2);
      return made;
    }
    InodeId file = change(List.of(entry), () -> namespace.mutator().createOpen(create)).id();
    pinAtRandom(entry, file, null, 0.2);
    namespace.close(file);
    return file;
  }

  private static Create.Builder request(Entry entry, FileType type) {
    return Create.newBuilder()
        .setParent(entry.parent().value())
        .setName(entry.bytes())
        .setType(type)
        .setMode(0755)
        .setSymlinkTarget(type == FileType.SYMLINK ? entry.bytes() : ByteString.EMPTY);
  }

  @CanIgnoreReturnValue
  Attributes link(InodeId file, Entry entry) throws ErrorCodeException {
    return change(
        List.of(entry), () -> namespace.mutator().link(file, entry.parent(), entry.bytes()));
  }

  void remove(Entry entry, FileType type) throws ErrorCodeException {
    change(
        List.of(entry),
        () -> {
          if (type == FileType.DIRECTORY) {
            namespace.mutator().removeDirectory(entry.parent(), entry.bytes());
          } else {
            namespace.mutator().unlink(entry.parent(), entry.bytes());
          }
          return entry;
        });
  }

  /** Renames an entry. A cached name moves with its timeout. */
  void rename(Entry from, Entry to, RenameMode mode) throws ErrorCodeException {
    CachedName moved =
        change(
            List.of(from, to),
            () -> {
              CachedName cached = names.get(from);
              send(from, to, mode);
              return cached;
            });
    if (moved != null) {
      names.put(to, moved);
    }
  }

  private void send(Entry from, Entry to, RenameMode mode) throws ErrorCodeException {
    switch (mode) {
      case REPLACE ->
          namespace.mutator().rename(from.parent(), from.bytes(), to.parent(), to.bytes());
      case NO_REPLACE ->
          namespace.mutator().renameNoReplace(from.parent(), from.bytes(), to.parent(), to.bytes());
      case EXCHANGE ->
          namespace.mutator().exchange(from.parent(), from.bytes(), to.parent(), to.bytes());
    }
  }

  @CanIgnoreReturnValue
  private <T> T change(List<Entry> entries, Change<T> change) throws ErrorCodeException {
    List<Semaphore> locks =
        entries.stream()
            .map(Entry::parent)
            .distinct()
            .sorted(Comparator.comparingLong(InodeId::value))
            .map(id -> directoryLocks.computeIfAbsent(id, key -> process.newSemaphore(1, true)))
            .toList();
    locks.forEach(Semaphore::acquireUninterruptibly);
    try {
      T result = change.run();
      if (process.simulation().chance(0.3)) { // the cached names stay until the caller runs again
        process.pause(process.simulation().between(Duration.ofMillis(1), WAKE_UP_DELAY_MAX));
      }
      return result;
    } finally {
      entries.forEach(names::remove);
      locks.forEach(Semaphore::release);
    }
  }

  @Override
  public String toString() {
    return process.name();
  }
}
