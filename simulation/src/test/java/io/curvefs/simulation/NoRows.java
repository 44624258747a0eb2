package io.curvefs.simulation;

import io.curvefs.metaserver.store.RowView;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** An empty store, over which a checker collects the rows of a backup. */
public final class NoRows implements RowView {
  @Override
  public byte @Nullable [] get(byte[] key) {
    return null;
  }

  @Override
  public List<Row> scan(byte[] prefix, byte @Nullable [] after, int limit) {
    return List.of();
  }

  @Override
  public @Nullable Row lower(byte[] prefix, byte[] key) {
    return null;
  }
}
