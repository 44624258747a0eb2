package io.curvefs.client.meta.cache;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker.PendingMutation;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Two leased directories with one file each, and a mutation whose response is late. */
class OverdueMutationTest {
  private static final ByteString NAME = ByteString.copyFromUtf8("file");
  private static final InodeId OUTPUT = new InodeId(10);
  private static final InodeId DATASET = new InodeId(20);

  private final CacheFixture fixture = new CacheFixture(Duration.ZERO, Duration.ZERO, 1000);

  private static InodeId fileIn(InodeId directory) {
    return new InodeId(directory.value() + 1);
  }

  @BeforeEach
  void fill() {
    fixture.lease(1);
    for (InodeId directory : List.of(OUTPUT, DATASET)) {
      Inode file =
          Inode.newBuilder()
              .setId(fileIn(directory).value())
              .setType(FileType.REGULAR)
              .setNlink(1)
              .setVersion(1)
              .build();
      fixture.putPage(directory, List.of(CacheFixture.entry(NAME, file)), null);
      fixture.inodeCache.putFile(
          Attributes.of(file),
          new InodeCache.FirstChunks(CacheFixture.chunks(5, 1), 0),
          fixture.leases.stamp(CacheFixture.GROUP),
          fixture.inodeCache.currentSequence());
    }
  }

  private PendingMutation overdue(@Nullable List<InodeId> scope) {
    PendingMutation mutation = fixture.leases.beginMutation(CacheFixture.GROUP, scope, Set.of());
    fixture.now += Duration.ofSeconds(2).toNanos();
    return mutation;
  }

  /** Whether a lookup, a stat and an open are served from the cache. */
  private Stream<Boolean> hits(InodeId directory) {
    return Stream.of(
        fixture.cache.leasedName(directory, NAME) != null,
        fixture.inodeCache.leasedAttributes(fileIn(directory)) != null,
        fixture.inodeCache.open(fileIn(directory)) != null);
  }

  @Test
  void only_its_scope_bypasses_the_cache_until_the_response_arrives() {
    PendingMutation mutation = overdue(List.of(OUTPUT, fileIn(OUTPUT)));
    assertThat(hits(DATASET)).containsOnly(true);
    assertThat(hits(OUTPUT)).containsOnly(false);
    fixture.leases.completeMutation(mutation, List.of());
    assertThat(hits(OUTPUT)).containsOnly(true);
  }

  @Test
  void without_a_scope_the_whole_group_bypasses_the_cache() {
    overdue(List.of(OUTPUT));
    overdue(null);
    assertThat(hits(DATASET)).containsOnly(false);
  }

  @Test
  void a_replayed_response_invalidates_only_its_scope() {
    PendingMutation mutation = overdue(List.of(OUTPUT, fileIn(OUTPUT)));
    fixture.leases.invalidateScope(mutation);
    fixture.leases.completeMutation(mutation, List.of());
    assertThat(hits(DATASET)).containsOnly(true);
    assertThat(hits(OUTPUT)).containsOnly(false);
  }
}
