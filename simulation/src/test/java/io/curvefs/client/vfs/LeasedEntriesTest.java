package io.curvefs.client.vfs;

import static io.curvefs.client.vfs.OnLocalMount.CALLER;
import static io.curvefs.client.vfs.OnLocalMount.name;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.LeasedEntry;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.lease.EntryName;
import io.curvefs.client.meta.lease.KernelNameTracker;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.simulation.InSimulation;
import io.curvefs.simulation.ScriptedCluster;
import io.curvefs.simulation.VfsMount;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** An open directory keeps the entries of a leased page, and must notice when they change. */
class LeasedEntriesTest {
  private static final InodeId ROOT = InodeId.ROOT;
  private static final ByteString NAME = name("file");
  private static final ByteString OTHER = name("other");

  @RegisterExtension final InSimulation inSimulation = new InSimulation();

  private ScriptedCluster cluster;
  private VfsMount reader;
  private VfsMount writer;
  private InodeId file;
  private LeasedEntry entry;

  @BeforeEach
  void listUnderLeases() throws Exception {
    cluster = ScriptedCluster.form(inSimulation.simulation(), 3, 2, LocalCluster.SHORT_COOLDOWN);
    MetaOptions defaults = MetaOptions.DEFAULTS;
    reader =
        new VfsMount(
            cluster,
            new MetaOptions(
                defaults.attributeTimeout(),
                defaults.entryTimeout(),
                Duration.ZERO,
                Duration.ZERO,
                Duration.ofMinutes(1),
                1000,
                /* leases= */ true,
                null));
    writer = new VfsMount(cluster, defaults);
    file = writer.vfs.entries().make(CALLER, ROOT, NAME, FileType.REGULAR, 0644, 0).id();
    writer.vfs.entries().make(CALLER, ROOT, OTHER, FileType.REGULAR, 0644, 0);
    cluster.until("a leased page", () -> !list().leased().isEmpty());
    entry = Objects.requireNonNull(list().leasedAt(0));
    assertThat(entry.staysLeased(KernelNameTracker.LIFETIME_NANOS)).isTrue();
  }

  private DirectoryPage list() throws IOException {
    return reader.namespace.list(ROOT, ByteString.EMPTY, reader.namespace.beginListing());
  }

  private boolean pins() {
    return reader.namespace.pinName(ROOT, NAME, file, entry, () -> {});
  }

  private void chmod(VfsMount mount) throws IOException {
    mount.vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setMode(0600));
  }

  @ParameterizedTest
  @CsvSource({
    "unlink, true", "rename, true", "replace, true", "exchange, true",
    "unlink, false", "rename, false", "replace, false", "exchange, false"
  })
  void a_removed_name_is_not_pinned_even_if_its_inode_is_leased_again(String how, boolean isOwn)
      throws Exception {
    EntryOperations entries = (isOwn ? reader : writer).vfs.entries();
    switch (how) {
      case "unlink" -> entries.unlink(ROOT, NAME);
      case "rename" -> entries.rename(ROOT, NAME, ROOT, name("new"));
      case "replace" -> entries.rename(ROOT, OTHER, ROOT, NAME);
      default -> entries.exchange(ROOT, OTHER, ROOT, NAME);
    }
    assertThat(entry.staysLeased(0)).isFalse();
    cluster.until("a leased page", () -> !list().leased().isEmpty());
    assertThat(entry.staysLeased(0)).isFalse();
    assertThat(pins()).isFalse();
  }

  @ParameterizedTest
  @CsvSource({"true", "false"})
  void an_open_directory_does_not_return_attributes_from_before_a_change(boolean isOwn)
      throws Exception {
    long handle = reader.vfs.directories().open(ROOT);
    assertThat(modes(handle)).containsExactly(0644);
    handle = reader.vfs.directories().open(ROOT);
    chmod(isOwn ? reader : writer);
    assertThat(entry.staysLeased(0)).isFalse();
    assertThat(modes(handle)).doesNotContain(0644);
  }

  private List<Integer> modes(long handle) throws IOException {
    List<Attributes> listed = new ArrayList<>();
    reader
        .vfs
        .directories()
        .readWithAttributes(
            handle,
            0,
            (name, inode, type, next, attributes, leased) ->
                !name.equals(NAME) || attributes == null || listed.add(attributes));
    return listed.stream().map(Attributes::mode).toList();
  }

  @Test
  void a_pin_from_a_listing_delays_another_hosts_removal() throws Exception {
    long start = cluster.simulation.nanos();
    assertThat(pins()).isTrue();
    writer.vfs.entries().unlink(ROOT, NAME);
    assertThat(Duration.ofNanos(cluster.simulation.nanos() - start))
        .isGreaterThan(KernelNameTracker.TIMEOUT_MAX);
  }

  @Test
  void an_entry_lasts_no_longer_than_its_lease() {
    assertThat(entry.staysLeased(Duration.ofMinutes(1).toNanos())).isFalse();
    reader.meta.leases().invalidateAll();
    assertThat(entry.staysLeased(0)).isFalse();
  }

  @Test
  void an_entry_ends_with_its_cached_record() {
    reader.namespace.invalidateAll();
    assertThat(entry.staysLeased(0)).isFalse();
  }

  @Test
  void a_name_is_not_pinned_while_this_mount_removes_it() throws Exception {
    var unused =
        reader
            .meta
            .leases()
            .beginMutation(
                reader.meta.groupOf(ROOT), List.of(ROOT, file), Set.of(new EntryName(ROOT, NAME)));
    assertThat(pins()).isFalse();
  }

  @Test
  void an_invalidated_name_ends_its_entry() {
    reader.namespace.invalidateName(ROOT, NAME);
    assertThat(entry.staysLeased(0)).isFalse();
  }
}
