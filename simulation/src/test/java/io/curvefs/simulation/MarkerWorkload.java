package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import java.util.ArrayList;
import java.util.List;

/** The smallest workload: each host creates empty files, and no acknowledged one may be lost. */
final class MarkerWorkload implements Workload {
  private static final ByteString DIRECTORY = ByteString.copyFromUtf8("markers");

  private final Scenario scenario;
  private final List<ByteString> acknowledged = new ArrayList<>();
  private InodeId directory = InodeId.ROOT;
  private int attempts;

  MarkerWorkload(Scenario scenario) {
    this.scenario = scenario;
  }

  @Override
  public void setUp() throws ErrorCodeException {
    directory = scenario.createDirectory(DIRECTORY);
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    return List.of(() -> create(mount.namespace()));
  }

  private void create(NamespaceClient namespace) throws ErrorCodeException {
    ByteString name = ByteString.copyFromUtf8("marker-" + attempts++);
    boolean mustSucceed = scenario.isHealthy();
    try {
      namespace
          .mutator()
          .create(
              Create.newBuilder()
                  .setParent(directory.value())
                  .setName(name)
                  .setType(FileType.REGULAR)
                  .setMode(0644));
      acknowledged.add(name);
      scenario.simulation().count("markers.created");
    } catch (ErrorCodeException e) {
      SplitChecker.requireNoWrongGroup(e);
      if (mustSucceed) {
        throw e;
      }
    }
  }

  @Override
  public void check() throws ErrorCodeException {
    assertThat(names()).containsAll(acknowledged);
  }

  private List<ByteString> names() throws ErrorCodeException {
    List<ByteString> names = new ArrayList<>();
    ByteString after = ByteString.EMPTY;
    while (after != null) {
      var page = scenario.observer().namespace().listWithAttributes(directory, after);
      page.entries().forEach(entry -> names.add(entry.name()));
      after = page.resumeAfter();
    }
    return names;
  }

  @Override
  public void cleanUp() throws ErrorCodeException {
    NamespaceClient namespace = scenario.observer().namespace();
    for (ByteString name : names()) {
      namespace.mutator().unlink(directory, name);
    }
    namespace.mutator().removeDirectory(InodeId.ROOT, DIRECTORY);
  }
}
