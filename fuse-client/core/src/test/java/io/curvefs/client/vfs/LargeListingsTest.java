package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.cache.ListingState;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.client.state.MountState;
import io.curvefs.client.testing.Crowd;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SetAttributes;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Lists a directory of two pages that another mount changes. */
@Timeout(240)
class LargeListingsTest {
  private static final int FILES = MetadataReader.LIST_PAGE + 256;
  private static final InodeId ROOT = InodeId.ROOT;
  private static final MetaOptions LEASES =
      new MetaOptions(
          Duration.ofSeconds(1),
          Duration.ofSeconds(1),
          Duration.ZERO,
          Duration.ZERO,
          Duration.ofMinutes(1),
          MetaOptions.KNOWN_FILES,
          true,
          null);

  private static LocalCluster cluster;
  private static LocalMount writer;

  @BeforeAll
  static void createFiles(@TempDir Path directory) throws Exception {
    cluster = LocalCluster.start(directory, 1, 1, LocalCluster.SHORT_COOLDOWN);
    cluster.createFileSystem("fs");
    writer = new LocalMount(cluster, "fs");
    Crowd.make(
        FILES,
        i ->
            writer
                .vfs
                .entries()
                .make(OnLocalMount.CALLER, ROOT, name(i), FileType.REGULAR, 0644, 0));
  }

  @AfterAll
  static void stop() throws IOException {
    writer.close();
    cluster.close();
  }

  private static ByteString name(int number) {
    return ByteString.copyFromUtf8("shard-" + (10_000 + number));
  }

  private static List<DirectoryEntry> list(NamespaceClient client, ListingState listing)
      throws IOException {
    List<DirectoryEntry> entries = new ArrayList<>();
    ByteString after = ByteString.EMPTY;
    while (after != null) {
      DirectoryPage page = client.list(ROOT, after, listing);
      entries.addAll(page.entries());
      after = page.resumeAfter();
    }
    return entries;
  }

  /** A client with default options that never gets a lease, because its session asks for none. */
  private static NamespaceClient unleased() {
    return new NamespaceClient(writer.meta, LEASES);
  }

  @Test
  void eight_ranks_share_one_request_for_each_page_and_get_no_attributes() throws Exception {
    NamespaceClient client = unleased();
    List<ListingState> ranks = Stream.generate(client::beginListing).limit(8).toList();
    double before = writer.requests("LIST_DIRECTORY");
    Crowd.make(
        8,
        rank -> {
          assertThat(list(client, ranks.get(rank))).hasSize(FILES);
          client.child(ROOT, name(rank));
        });
    assertThat(writer.requests("LIST_DIRECTORY") - before).isEqualTo(2);
    assertThat(list(client, client.beginListing())).allMatch(entry -> entry.getInode().isEmpty());
  }

  @Test
  void a_new_listing_sees_names_and_attributes_that_changed_since_the_last() throws Exception {
    NamespaceClient client = unleased();
    assertThat(list(client, client.beginListing()).get(0).getName()).isEqualTo(name(0));
    writer.vfs.entries().rename(ROOT, name(0), ROOT, name(FILES));
    assertThat(list(client, client.beginListing()).get(0).getName()).isEqualTo(name(1));
    writer.vfs.entries().rename(ROOT, name(FILES), ROOT, name(0));

    InodeId file = client.child(ROOT, name(0));
    for (int mode : List.of(0600, 0644)) {
      client.setAttributes(SetAttributes.newBuilder().setInode(file.value()).setMode(mode));
      DirectoryEntry entry = list(writer.namespace, writer.namespace.beginListing()).get(0);
      assertThat(Inode.parseFrom(entry.getInode()).getMode()).isEqualTo(mode);
    }
  }

  @Test
  void stats_after_a_listing_without_attributes_are_fetched_by_page() throws Exception {
    try (LocalMount mount = new LocalMount(cluster, "fs", LEASES, MountState.inMemory())) {
      NamespaceClient client = mount.namespace;
      WritebackFixture.awaitThat(
          "a lease", () -> client.leasedAttributes(client.freshAttributes(ROOT).id()) != null);
      WritebackFixture.awaitThat(
          "a listing within the cooldown",
          () -> {
            client.invalidateAll();
            writer.namespace.setAttributes(
                SetAttributes.newBuilder().setInode(ROOT.value()).setMode(0755));
            return list(client, client.beginListing()).get(0).getInode().isEmpty();
          });
      double before = requests(mount);
      for (int i = 0; i < FILES; i++) {
        assertThat(mount.vfs.paths().lookup(ROOT, name(i)).mode()).isEqualTo(0644);
      }
      assertThat(requests(mount) - before).isLessThan(40);
    }
  }

  private static double requests(LocalMount mount) {
    return Stream.of("LOOKUP", "GET_INODES", "LIST_DIRECTORY").mapToDouble(mount::requests).sum();
  }
}
