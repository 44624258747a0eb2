package io.curvefs.simulation.namespace;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.namespace.Kernel.RenameMode;
import java.util.ArrayList;
import java.util.List;

/**
 * Hosts apply random operations to very few names, so that most of them conflict. Each operation
 * must end with a POSIX result. In the end, the link counts must add up, and every host's cache
 * must agree with the servers.
 */
public final class ChurnWorkload extends NamespaceWorkload {
  private static final List<String> NAMES = List.of("a", "b");
  private static final int RECENT_MAX = 4;
  private static final ErrorCode[] REFUSALS = {
    ErrorCode.ENOENT,
    ErrorCode.EEXIST,
    ErrorCode.ENOTEMPTY,
    ErrorCode.ENOTDIR,
    ErrorCode.EISDIR,
    ErrorCode.EINVAL,
    ErrorCode.ESTALE
  };

  /** All inodes that have been created, some of which no longer exist. */
  private final List<InodeId> directories = new ArrayList<>();

  private final List<InodeId> files = new ArrayList<>();

  public ChurnWorkload(Scenario scenario) {
    super(scenario, "churn", 2);
  }

  @Override
  void populate() {}

  @Override
  void step(Kernel kernel) {
    for (Kernel other : kernels()) {
      if (simulation.chance(0.5)) {
        start(other, () -> operate(other));
      }
    }
    operate(kernel);
  }

  private void operate(Kernel kernel) {
    Entry entry = anyEntry();
    Entry other = anyEntry();
    switch (choose(10)) {
      case 0, 1 ->
          run("mkdir", entry, () -> directories.add(kernel.create(entry, FileType.DIRECTORY)));
      case 2 -> run("create", entry, () -> files.add(kernel.create(entry, FileType.REGULAR)));
      case 3 -> run("rmdir", entry, () -> kernel.remove(entry, FileType.DIRECTORY));
      case 4 -> run("unlink", entry, () -> kernel.remove(entry, FileType.REGULAR));
      case 5 -> {
        if (!files.isEmpty()) {
          run("link", entry, () -> kernel.link(recent(files), entry));
        }
      }
      case 6 -> run("lookup", entry, () -> kernel.lookup(entry));
      case 7 -> run("list", entry.parent(), () -> kernel.list(entry.parent()));
      default -> {
        RenameMode mode = pick(List.of(RenameMode.values()));
        run(
            "rename",
            entry + " to " + other + ", " + mode,
            () -> kernel.rename(entry, other, mode));
      }
    }
  }

  private void run(String kind, Object target, Operation operation) {
    attempt(kind, target, operation, REFUSALS);
  }

  private Entry anyEntry() {
    boolean isInRoot = directories.isEmpty() || simulation.chance(0.3);
    return new Entry(isInRoot ? root : recent(directories), pick(NAMES));
  }

  private InodeId recent(List<InodeId> inodes) {
    return inodes.get(inodes.size() - 1 - choose(Math.min(inodes.size(), RECENT_MAX)));
  }

  @Override
  void checkFinalState() throws Exception {
    Subtree tree = Subtree.read(observer, root);
    tree.checkFileLinks();
    for (Kernel kernel : kernels()) {
      simulation.driver().join(kernel.process().spawn(() -> compare(kernel, tree)));
    }
  }

  private void compare(Kernel kernel, Subtree expected) throws ErrorCodeException {
    for (Subtree.Node node : expected.nodes()) {
      InodeId id = node.attributes().id();
      Attributes leased = kernel.namespace().leasedAttributes(id);
      if (leased != null) {
        assertThat(leased).as("attributes on %s", kernel).isEqualTo(node.attributes());
      }
      if (kernel.namespace().options().leases()) {
        assertThat(kernel.lookup(node.entry())).as("%s on %s", node.entry(), kernel).isEqualTo(id);
      }
    }
    assertThat(Subtree.read(kernel, root)).as("the tree on %s", kernel).isEqualTo(expected);
  }
}
