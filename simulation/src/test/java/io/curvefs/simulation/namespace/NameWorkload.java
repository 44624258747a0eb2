package io.curvefs.simulation.namespace;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.namespace.Kernel.RenameMode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Hosts change a few names in every possible way, while others resolve and list them through their
 * caches. Once a change has returned, no later call on any host may resolve the old name.
 */
public final class NameWorkload extends NamespaceWorkload {
  private final List<Name> names = new ArrayList<>();
  private final double changeChance;
  private List<InodeId> directories = List.of();

  private record Name(Entry entry, FileType type, Register register) {}

  public NameWorkload(Scenario scenario) {
    super(scenario, "names", 3);
    // Only names that stay unchanged for a while are leased and pinned.
    changeChance = pick(List.of(0.05, 0.15, 0.4));
  }

  @Override
  void populate() throws ErrorCodeException {
    directories = createDirectories(3);
    for (FileType type : List.of(FileType.REGULAR, FileType.DIRECTORY)) {
      for (int i = 0; i < 3; i++) {
        Entry entry = newEntry(pick(directories));
        Name name = new Name(entry, type, new Register("name " + entry));
        names.add(name);
        create(observer, name);
      }
    }
  }

  @Override
  void step(Kernel kernel) {
    if (!simulation.chance(changeChance)) {
      read(kernel);
      return;
    }
    if (simulation.chance(0.25)) {
      removeWhileReused(kernel);
      return;
    }
    Name name = pick(names);
    if (simulation.chance(0.7)) { // so that the name is cached and pinned when it changes
      lookUpEverywhere(name);
      kernel.process().pause(simulation.between(Duration.ofMillis(5), Duration.ofMillis(500)));
    }
    switch (choose(5)) {
      case 0 -> create(kernel, name);
      case 1 -> remove(kernel, name);
      case 2 -> moveToNext(kernel, name);
      default -> publish(kernel, name);
    }
    lookUpEverywhere(name); // at once, because a stale cache shows only briefly
  }

  /**
   * Removes a name that only this host has pinned, so that the removal waits for nobody. Another
   * host reuses the name, perhaps before the removal has returned.
   */
  private void removeWhileReused(Kernel kernel) {
    Entry entry = newEntry(pick(directories));
    Name name = new Name(entry, pick(names).type, new Register("name " + entry));
    create(kernel, name);
    lookup(kernel, name);
    Kernel other = pick(kernels());
    start(other, () -> reuse(other, name));
    if (simulation.chance(0.5)) {
      remove(kernel, name);
    } else {
      publish(kernel, name);
    }
  }

  private void reuse(Kernel kernel, Name name) {
    kernel.process().pause(simulation.between(Duration.ofMillis(1), Duration.ofMillis(50)));
    if (simulation.chance(0.5)) {
      create(kernel, name);
    } else {
      publish(kernel, name);
    }
    lookUpEverywhere(name);
  }

  private void lookUpEverywhere(Name name) {
    for (Kernel other : kernels()) {
      start(other, () -> lookup(other, name));
    }
  }

  private void read(Kernel kernel) {
    if (simulation.chance(0.25)) {
      list(kernel, pick(directories));
    } else {
      names.stream().filter(name -> simulation.chance(0.6)).forEach(name -> lookup(kernel, name));
    }
  }

  private void lookup(Kernel kernel, Name name) {
    if (kernel.hasCurrentNames(name.type)) {
      Register.Read read = name.register.beginRead();
      attempt(
          "lookup",
          name.entry,
          () -> {
            InodeId child = kernel.lookup(name.entry);
            read.end(child == null ? Register.ABSENT : child.value(), "a lookup on " + kernel);
          });
    }
  }

  private void list(Kernel kernel, InodeId directory) {
    List<Register.Read> reads = names.stream().map(name -> name.register.beginRead()).toList();
    attempt(
        "list",
        directory,
        () -> {
          Map<String, Dentry> listed = kernel.list(directory);
          for (int i = 0; i < names.size(); i++) {
            Entry entry = names.get(i).entry;
            if (entry.parent().equals(directory)) {
              Dentry found = listed.get(entry.name());
              long child = found == null ? Register.ABSENT : found.getChild();
              reads.get(i).end(child, "a listing on " + kernel);
            }
          }
        });
  }

  private void create(Kernel kernel, Name name) {
    Register.Write write = name.register.beginWrite(Register.NEW_VALUE);
    Operation create = () -> write.resolve(kernel.create(name.entry, name.type).value());
    write.end(attempt("create", name.entry, create, ErrorCode.EEXIST));
  }

  private void remove(Kernel kernel, Name name) {
    take(kernel, name, "remove", () -> kernel.remove(name.entry, name.type));
  }

  /** Inodes move in one direction only, so that no name gets the same one twice. */
  private void moveToNext(Kernel kernel, Name name) {
    Name next = names.get(Math.min(names.indexOf(name) + 1, names.size() - 1));
    if (next.equals(name) || next.type != name.type) {
      return;
    }
    Register.Write write = next.register.beginWrite(Register.NEW_VALUE);
    write.end(
        take(
            kernel, name, "move", () -> kernel.rename(name.entry, next.entry, RenameMode.REPLACE)));
  }

  /** Runs an operation that removes a name. Its failure with ENOENT counts as a read. */
  @CanIgnoreReturnValue
  private Outcome take(Kernel kernel, Name name, String kind, Operation removal) {
    Register.Read read = name.register.beginRead();
    Register.Write write = name.register.beginWrite(Register.ABSENT);
    Outcome outcome = attempt(kind, name.entry, removal, ErrorCode.ENOENT);
    write.end(outcome);
    if (outcome == Outcome.REFUSED) {
      read.end(Register.ABSENT, "a removal on " + kernel);
    }
    return outcome;
  }

  /** Creates an inode in any directory, and then links or renames it to the name. */
  private void publish(Kernel kernel, Name name) {
    Entry temporary = newEntry(pick(directories));
    AtomicReference<InodeId> inode = new AtomicReference<>();
    if (attempt("create", temporary, () -> inode.set(kernel.create(temporary, name.type)))
        != Outcome.ACKNOWLEDGED) {
      return;
    }
    Register.Write write = name.register.beginWrite(inode.get().value());
    if (name.type == FileType.REGULAR && simulation.chance(0.3)) {
      Operation link = () -> kernel.link(inode.get(), name.entry);
      write.end(attempt("link", name.entry, link, ErrorCode.EEXIST));
    } else {
      Operation rename = () -> kernel.rename(temporary, name.entry, RenameMode.REPLACE);
      write.end(attempt("replace", name.entry, rename));
    }
  }

  @Override
  void checkFinalState() throws ErrorCodeException {
    directories.forEach(directory -> list(observer, directory));
    Subtree.read(observer, root).checkFileLinks();
  }
}
