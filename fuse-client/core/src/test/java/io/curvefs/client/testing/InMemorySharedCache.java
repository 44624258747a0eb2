package io.curvefs.client.testing;

import io.curvefs.cache.SharedCacheAccess;
import io.curvefs.cache.SliceBlockId;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** A shared cache whose values a test may inspect, change and evict. */
public final class InMemorySharedCache implements SharedCacheAccess {
  public final Map<SliceBlockId, byte[]> values = new ConcurrentHashMap<>();
  public volatile long capacityBytes = 1 << 30;

  @Override
  public long clusterId() {
    return 1;
  }

  @Override
  public long capacityBytes() {
    return capacityBytes;
  }

  @Override
  public Set<SliceBlockId> present(Collection<SliceBlockId> ids) {
    return ids.stream().filter(values::containsKey).collect(Collectors.toSet());
  }

  @Override
  public void put(SliceBlockId id, List<ByteBuffer> content) {
    ByteBuffer value = ByteBuffer.allocate(id.length());
    content.forEach(part -> value.put(part.duplicate()));
    values.put(id, value.array());
  }

  @Override
  public boolean evict(SliceBlockId id) {
    return values.remove(id) != null;
  }

  @Override
  public @Nullable ByteBuffer get(SliceBlockId id) {
    byte[] value = values.get(id);
    return value == null ? null : ByteBuffer.wrap(value.clone());
  }
}
