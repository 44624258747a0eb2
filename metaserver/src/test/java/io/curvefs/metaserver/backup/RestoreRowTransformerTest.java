package io.curvefs.metaserver.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import org.junit.jupiter.api.Test;

class RestoreRowTransformerTest {
  @Test
  void a_file_is_restored_without_its_locks() {
    Row inode = new Row(RowKeys.inode(1, 2), new byte[0]);

    assertThat(RestoreRowTransformer.transform(inode)).isSameAs(inode);
    assertThat(RestoreRowTransformer.transform(new Row(RowKeys.fileLocks(1, 2), new byte[0])))
        .isNull();
  }
}
