package io.curvefs.client.mount;

import static io.curvefs.client.mount.SiteReplicaReader.PROBE_INTERVAL;
import static io.curvefs.client.mount.SiteReplicaReader.READS_PER_SAMPLE;
import static io.curvefs.client.mount.SiteReplicaReader.UNUSABLE_MAX;
import static io.curvefs.runtime.flow.CircuitBreaker.ERRORS_MAX;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.testing.HttpFaultProxy;
import io.curvefs.objectstore.testing.HttpFaultProxy.Fault;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.Site;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ReplicaReadingObjectStoreTest {
  private static final String UUID = "01234567-89ab-cdef-0123-456789abcdef";
  private static final int UNIT = 64 << 10;
  private static final int BYTES = 3 * UNIT + 1000;

  private final Random random = new Random(TestSeed.get());
  private final MemoryObjectStore primary = new MemoryObjectStore();
  private Instant now = Instant.EPOCH;
  private FileSystem fileSystem = FileSystem.getDefaultInstance();
  private int slices;
  private MemoryS3Server server;
  private MemoryBucket copies;
  private SiteReplicaReader replica;
  private ObjectStore store;

  @BeforeEach
  void start() throws IOException {
    server = MemoryS3Server.start();
    copies = server.bucket("copies");
    useReplica(server.endpoint(), "copies");
    replica =
        new SiteReplicaReader(() -> fileSystem, "oslo", S3ConnectionLimits.DEFAULTS, () -> now);
    store = new ReplicaReadingObjectStore(primary, replica);
  }

  @AfterEach
  void stop() {
    store.close();
    replica.close();
    server.close();
    assertThat(server.requests())
        .allMatch(one -> one.isObjectRead() || one.isListing())
        .map(one -> one.isListing() ? one.query().get("prefix") : one.key())
        .allMatch(key -> ObjectKeys.parseBlock(key).isPresent());
  }

  private void useReplica(String endpoint, String bucket) {
    ObjectStoreConfig.Builder config =
        ObjectStoreConfig.newBuilder()
            .setEndpoint(endpoint)
            .setBucket(bucket)
            .setRegion("us-east-1")
            .setAccessKey("anyone")
            .setSecretKey("anything");
    fileSystem =
        FileSystem.newBuilder()
            .addSites(Site.newBuilder().setName("oslo").setReplica(config))
            .build();
  }

  private String written() throws IOException {
    byte[] bytes = new byte[BYTES];
    random.nextBytes(bytes);
    String key = ObjectKeys.block(UUID, ++slices, 0, BYTES);
    store.putAndWait(key, List.of(ByteBuffer.wrap(bytes)));
    return key;
  }

  private String replicated() throws IOException {
    String key = written();
    copy(key, primary.bytes(key));
    return key;
  }

  /** Stores bytes in the replica with the checksum of the primary's object. */
  private void copy(String key, byte[] bytes) {
    CRC32C crc = new CRC32C();
    crc.update(primary.bytes(key));
    copies.put(
        key, bytes, Map.of("x-amz-meta-crc32c", HexFormat.of().toHexDigits((int) crc.getValue())));
  }

  private void flipBit(String key, int at) {
    byte[] bytes = primary.bytes(key);
    bytes[at] ^= 1;
    copy(key, bytes);
  }

  private void assertReads(String key) throws IOException {
    assertReads(key, 0, BYTES);
  }

  /** Reads into two buffers whose positions are not 0. */
  private void assertReads(String key, int offset, int length) throws IOException {
    byte[] read = new byte[1 + length];
    int first = (length + 2) / 3;
    List<ByteBuffer> into =
        List.of(ByteBuffer.wrap(read, 1, first), ByteBuffer.wrap(read, 1 + first, length - first));
    store.get(key, BYTES, offset, length, into);
    assertThat(ByteBuffer.wrap(read, 1, length))
        .isEqualTo(ByteBuffer.wrap(primary.bytes(key), offset, length));
    assertThat(into).extracting(ByteBuffer::position).containsExactly(1, 1 + first);
  }

  private long primaryGets() {
    return primary.metrics().snapshot().gets();
  }

  @Test
  void a_complete_replica_serves_blocks_and_ranges() throws IOException {
    String key = replicated();
    assertReads(key);
    assertThat(replica.bytesReceived()).isEqualTo(BYTES);
    assertReads(key, BYTES - 1, 1);
    for (int i = 0; i < 30; i++) {
      int offset = random.nextInt(BYTES);
      assertReads(key, offset, 1 + random.nextInt(BYTES - offset));
    }
    assertThat(primaryGets()).isZero();
    assertThat(store.metrics().snapshot().bytesReceived()).isZero();
  }

  @Test
  void only_the_first_range_of_a_block_fetches_all_of_it() throws IOException {
    String key = replicated();
    assertReads(key, 10, 100);
    assertReads(key, UNIT + 10, 100);
    assertThat(replica.bytesReceived()).isEqualTo(BYTES + UNIT);
  }

  @Test
  void other_objects_listings_and_deletions_use_only_the_primary() throws IOException {
    String marker = ObjectKeys.marker(UUID);
    store.putAndWait(marker, List.of(ByteBuffer.allocate(BYTES)));
    assertReads(marker);
    assertThat(store.listAll("")).hasSize(1);
    store.delete(List.of(replicated()));
    assertThat(server.requests()).isEmpty();
  }

  @Test
  void a_late_block_comes_from_the_primary_until_it_arrives() throws IOException {
    String key = written();
    assertReads(key);
    copy(key, primary.bytes(key));
    assertReads(key);
    assertThat(List.of(primaryGets(), replica.misses(), replica.errors()))
        .containsExactly(1L, 1L, 0L);
    String nowhere = ObjectKeys.block(UUID, 999, 0, 1);
    assertThat(store.tryGet(nowhere, 1, 0, 1, List.of(ByteBuffer.allocate(1)))).isFalse();
  }

  @Test
  void damaged_copies_reach_neither_whole_reads_nor_ranges() throws IOException {
    String flipped = written();
    flipBit(flipped, UNIT + 50);
    String truncated = written();
    copy(truncated, Arrays.copyOf(primary.bytes(truncated), 2 * UNIT));
    String extended = written();
    copy(extended, Arrays.copyOf(primary.bytes(extended), BYTES + 1));
    String withoutChecksum = written();
    copies.put(withoutChecksum, new byte[BYTES]);
    for (String key : List.of(flipped, truncated, extended, withoutChecksum)) {
      assertReads(key);
      assertReads(key, UNIT, 100);
    }
    assertReads(replicated()); // the replica is still in service
    assertThat(List.of(primaryGets(), replica.errors())).containsExactly(8L, 8L);
  }

  @Test
  void damage_after_the_first_range_is_detected() throws IOException {
    String key = replicated();
    assertReads(key, 0, 100);
    flipBit(key, UNIT + 50);
    assertReads(key, UNIT, 100);
    assertThat(List.of(primaryGets(), replica.errors())).containsExactly(1L, 1L);
  }

  @Test
  void a_broken_or_stalled_transfer_is_replaced_by_the_primary() throws IOException {
    try (HttpFaultProxy proxy = new HttpFaultProxy(server.endpoint())) {
      useReplica(proxy.endpoint(), "copies");
      for (Fault fault : List.of(Fault.RESET_MID_BODY, Fault.HANG_MID_BODY)) {
        String key = written();
        flipBit(key, 0);
        proxy.inject(fault, 1);
        assertReads(key);
        assertThat(proxy.fired(fault)).isEqualTo(1);
      }
    }
    assertThat(List.of(primaryGets(), replica.errors())).containsExactly(2L, 2L);
  }

  @Test
  void a_failing_replica_is_out_of_service_until_a_probe_succeeds() throws IOException {
    String key = replicated();
    server.beforeRequest(
        request -> {
          throw new S3ErrorResponse(500, "InternalError");
        });
    for (int i = 0; i < 50; i++) {
      assertReads(key);
    }
    assertThat(server.requests()).hasSize(ERRORS_MAX);
    now = now.plus(PROBE_INTERVAL);
    assertReads(key);
    assertReads(key);
    assertThat(server.requests()).hasSize(ERRORS_MAX + 1);
    assertThat(replica.errors()).isEqualTo(ERRORS_MAX + 1);
    assertThat(replica.skipped()).isEqualTo(52 - replica.errors());
    assertThat(store.metrics().snapshot().errors()).isZero();

    server.beforeRequest(request -> {});
    now = now.plus(PROBE_INTERVAL);
    assertReads(key);
    assertReads(key);
    assertThat(primaryGets()).isEqualTo(52);
  }

  @Test
  void an_empty_replica_is_asked_for_a_sample_until_it_has_a_block() throws IOException {
    String key = written();
    for (int i = 0; i < UNUSABLE_MAX + 3 * READS_PER_SAMPLE; i++) {
      assertReads(key);
    }
    assertThat(server.requests()).hasSize(UNUSABLE_MAX + 3);
    copy(key, primary.bytes(key));
    long before = primaryGets();
    for (int i = 0; i < 2 * READS_PER_SAMPLE; i++) {
      assertReads(key);
    }
    assertThat(primaryGets() - before).isEqualTo(READS_PER_SAMPLE - 1);
  }

  @Test
  void every_read_asks_the_replica_during_an_outage_of_the_primary() throws IOException {
    String key = written();
    for (int i = 0; i < UNUSABLE_MAX; i++) {
      assertReads(key);
    }
    primary.metrics().outageBegan(System.nanoTime() - 1);
    assertReads(replicated());
    assertThat(primaryGets()).isEqualTo(UNUSABLE_MAX);
  }

  @Test
  void a_denied_object_is_a_miss_and_a_wrong_key_is_an_error() throws IOException {
    for (String code : List.of("AccessDenied", "AccessDenied", "InvalidAccessKeyId")) {
      server.beforeRequest(
          request -> {
            throw new S3ErrorResponse(403, code);
          });
      assertReads(replicated());
    }
    assertThat(List.of(replica.misses(), replica.errors())).containsExactly(2L, 1L);
  }

  @Test
  void a_denied_object_that_the_keys_can_list_is_an_error() throws IOException {
    String key = replicated();
    server.beforeRequest(
        request -> {
          if (request.isObjectRead()) {
            throw new S3ErrorResponse(403, "AccessDenied");
          }
        });
    assertReads(key);
    assertThat(List.of(replica.misses(), replica.errors())).containsExactly(0L, 1L);
  }

  @Test
  void an_interrupted_read_is_no_error_of_the_replica() throws IOException {
    String key = replicated();
    Thread.currentThread().interrupt();
    assertThatThrownBy(() -> assertReads(key)).isInstanceOf(ObjectStoreException.class);
    assertThat(Thread.interrupted()).isTrue();
    assertThat(replica.errors()).isZero();
  }

  @Test
  void reads_follow_changes_of_the_site() throws IOException {
    String key = replicated();
    fileSystem = FileSystem.getDefaultInstance();
    assertReads(key);
    assertThat(server.requests()).isEmpty();
    useReplica(server.endpoint(), "not a bucket");
    assertReads(key);
    useReplica(server.endpoint(), "absent");
    assertReads(key);
    useReplica(server.endpoint(), "copies");
    assertReads(key);
    assertThat(List.of(primaryGets(), replica.errors())).containsExactly(3L, 2L);
  }
}
