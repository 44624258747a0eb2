package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.RemoveGarbageRows;
import org.junit.jupiter.api.Test;

class GarbageEntryPartsTest {
  private static final int CHUNKS = 4;
  private static final int SLICES_PER_CHUNK = 4;

  @Test
  void no_entry_separates_a_chunk_from_its_shared_slices() {
    RemoveGarbageRows.Builder all =
        RemoveGarbageRows.newBuilder().addKeys(ByteString.copyFrom(RowKeys.garbage(1, 10, 1)));
    for (int chunk = 0; chunk < CHUNKS; chunk++) {
      all.addChunkKeys(ByteString.copyFrom(RowKeys.chunk(1, 10, chunk)));
      for (int slice = 0; slice < SLICES_PER_CHUNK; slice++) {
        all.addChunkKeys(ByteString.copyFrom(RowKeys.sharedSlice(1, chunk * 100L + slice, 10)));
      }
    }
    GarbageEntryParts parts = new GarbageEntryParts(all.build());

    for (int size = 1; size <= parts.count(); size++) {
      RemoveGarbageRows.Builder removed = RemoveGarbageRows.newBuilder();
      for (int from = 0; from < parts.count(); from += size) {
        removed.mergeFrom(
            parts.of(from, Math.min(parts.count(), from + size)).getRemoveGarbageRows());
        assertThat(removed.getChunkKeysCount() % (1 + SLICES_PER_CHUNK)).isZero();
        if (removed.getKeysCount() > 0) {
          assertThat(removed.getChunkKeysList()).isEqualTo(all.getChunkKeysList());
        }
      }
      assertThat(removed.build()).isEqualTo(all.build());
    }
  }
}
