package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View.Row;
import org.junit.jupiter.api.Test;

class RestoredRowsTest {
  @Test
  void a_file_is_restored_without_its_locks() {
    Row inode = new Row(Keys.inode(1, 2), new byte[0]);

    assertThat(RestoredRows.of(inode)).isSameAs(inode);
    assertThat(RestoredRows.of(new Row(Keys.fileLocks(1, 2), new byte[0]))).isNull();
  }
}
