package io.curvefs.metaserver.coordinator.table;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutSource;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.ImportSources;
import java.util.function.IntFunction;
import org.junit.jupiter.api.Test;

class ImportSourceChangesTest {
  private static ImportSource.Builder source(String prefix) {
    return ImportSource.newBuilder()
        .setPrefix(prefix)
        .setStore(ObjectStoreConfig.newBuilder().setBucket("datasets"));
  }

  @Test
  void a_colliding_id_and_one_source_too_many_are_rejected() {
    FileSystem.Builder full = FileSystem.newBuilder().setId(1);
    for (int id = 1; id <= ImportSources.PER_FILE_SYSTEM_MAX; id++) {
      full.addSources(source(id + "/").setId(id));
    }
    WriteSet rows = new WriteSet(new MemoryRows());
    CoordinatorStateMachine.put(rows, full);
    IntFunction<String> refusal =
        id ->
            ImportSourceChanges.put(
                    PutSource.newBuilder()
                        .setFileSystem(1)
                        .setSource(source("new/").setId(id))
                        .build(),
                    Timestamp.getDefaultInstance(),
                    new CoordinatorTables(rows),
                    rows)
                .getDetail();

    assertThat(refusal.apply(7)).contains("collides with that of s3://datasets/7/");
    assertThat(refusal.apply(5000)).contains("at most 1024 sources");
  }
}
