package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.cache.ListingState;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.simulation.InSimulation;
import io.curvefs.simulation.ScriptedCluster;
import io.curvefs.simulation.VfsMount;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Lists a directory of two pages that another mount changes. */
@Tag("extended")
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

  @RegisterExtension final InSimulation inSimulation = new InSimulation();

  private ScriptedCluster cluster;
  private VfsMount writer;

  @BeforeEach
  void createFiles() throws Exception {
    cluster = ScriptedCluster.form(inSimulation.simulation(), 1, 1, LocalCluster.SHORT_COOLDOWN);
    writer = new VfsMount(cluster, MetaOptions.DEFAULTS);
    CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(ROOT.value());
    for (int i = 0; i < FILES; i++) {
      batch
          .addEntriesBuilder()
          .setName(name(i))
          .getInodeBuilder()
          .setType(FileType.REGULAR)
          .setMode(0644);
      if (batch.getEntriesCount() == 256) {
        writer.namespace.batches().create(batch.build());
        batch.clearEntries();
      }
    }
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
  private NamespaceClient unleased() {
    return new NamespaceClient(writer.meta, LEASES);
  }

  @Test
  void eight_ranks_share_one_request_for_each_page_and_get_no_attributes() throws Exception {
    NamespaceClient client = unleased();
    List<ListingState> ranks = Stream.generate(client::beginListing).limit(8).toList();
    double before = writer.requests("LIST_DIRECTORY");
    List<CompletableFuture<InodeId>> ends = new ArrayList<>();
    for (ListingState rank : ranks) {
      ByteString own = name(ends.size());
      ends.add(
          cluster.start(
              cluster.simulation.driver(),
              () -> {
                assertThat(list(client, rank)).hasSize(FILES);
                return client.child(ROOT, own);
              }));
    }
    for (CompletableFuture<InodeId> end : ends) {
      cluster.await(end);
    }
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
    VfsMount mount = new VfsMount(cluster, LEASES);
    NamespaceClient client = mount.namespace;
    cluster.until(
        "a lease", () -> client.leasedAttributes(client.freshAttributes(ROOT).id()) != null);
    client.invalidateAll();
    writer.namespace.setAttributes(SetAttributes.newBuilder().setInode(ROOT.value()).setMode(0755));
    assertThat(list(client, client.beginListing()).get(0).getInode().isEmpty())
        .as("a listing within the cooldown has no attributes")
        .isTrue();
    double before = requests(mount);
    for (int i = 0; i < FILES; i++) {
      assertThat(mount.vfs.paths().lookup(ROOT, name(i)).mode()).isEqualTo(0644);
    }
    assertThat(requests(mount) - before).isLessThan(40);
  }

  private static double requests(VfsMount mount) {
    return mount.requests("LOOKUP", "GET_INODES", "LIST_DIRECTORY");
  }
}
