package io.curvefs.simulation.data;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.SimulatedMount;
import java.util.ArrayList;
import java.util.List;

/** The directories of a workload. A file is stored in the Raft group of its directory. */
final class DataDirectories {
  private final Scenario scenario;
  private final ByteString topName;
  private final List<InodeId> directories = new ArrayList<>();
  private InodeId top = InodeId.ROOT;
  private int names;

  DataDirectories(Scenario scenario, String name) {
    this.topName = ByteString.copyFromUtf8(name);
    this.scenario = scenario;
  }

  void setUp() throws ErrorCodeException {
    top = scenario.createDirectory(topName);
    while (directories.stream().map(InodeId::partition).distinct().count()
        < scenario.fileSystem().getPartitionGroupsCount()) {
      add(scenario.observer());
    }
  }

  /** Returns a name that was never used. */
  ByteString newName() {
    return ByteString.copyFromUtf8("n" + names++);
  }

  /** Creates a directory, which may be in a group that was added to the cluster. */
  @CanIgnoreReturnValue
  InodeId add(SimulatedMount mount) throws ErrorCodeException {
    Create.Builder create =
        Create.newBuilder()
            .setParent(top.value())
            .setName(newName())
            .setType(FileType.DIRECTORY)
            .setMode(0777);
    InodeId created = mount.namespace().mutator().create(create).id();
    directories.add(created);
    return created;
  }

  List<InodeId> all() {
    return List.copyOf(directories);
  }

  InodeId pick() {
    return directories.get(scenario.simulation().random().nextInt(directories.size()));
  }

  /** Also removes what operations with unknown outcomes have created. */
  void removeAll() throws ErrorCodeException {
    removeTree(scenario.observer().namespace(), InodeId.ROOT, topName);
  }

  private static void removeTree(NamespaceClient namespace, InodeId parent, ByteString name)
      throws ErrorCodeException {
    InodeId inode = namespace.fetchChild(parent, name);
    if (!namespace.attributes(inode).isDirectory()) {
      namespace.mutator().unlink(parent, name);
      return;
    }
    ByteString after = ByteString.EMPTY;
    while (after != null) {
      NamespaceClient.PageWithAttributes page = namespace.listWithAttributes(inode, after);
      for (NamespaceClient.EntryWithAttributes entry : page.entries()) {
        removeTree(namespace, inode, entry.name());
      }
      after = page.resumeAfter();
    }
    namespace.mutator().removeDirectory(parent, name);
  }
}
