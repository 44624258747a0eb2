package io.curvefs.client.meta.cache;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.cache.DirectoryListingCache.DirectoryRead;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.meta.session.MutationResult;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Interleaves delayed responses, changes by this and other mounts, lease changes and evictions.
 * Whatever the cache serves under a lease must equal the state of a model metaserver.
 */
@Tag("extended")
class MetadataCacheModelTest {
  private static final int STEPS = 8_000;
  private static final int DIRECTORIES = 3;
  private static final int NAMES = 12;

  private Random random;
  private CacheFixture fixture;
  private MetadataCache cache;
  private final Map<InodeId, NavigableMap<String, Long>> directories = new HashMap<>();
  private final Map<Long, Long> versions = new HashMap<>();
  private final List<Runnable> inFlight = new ArrayList<>();
  private long lastInode = DIRECTORIES;
  private long lease = 1;
  private int leasedNames;
  private int leasedListings;
  private int leasedOpens;

  static LongStream seeds() {
    long first = Long.getLong("curvefs.test.seed", 1);
    return LongStream.range(first, first + Long.getLong("curvefs.test.seeds", 6));
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void leased_metadata_is_never_stale(long seed) {
    random = new Random(seed);
    Duration second = Duration.ofSeconds(1);
    fixture =
        new CacheFixture(second, seed % 3 == 0 ? second : Duration.ZERO, seed % 2 == 0 ? 8 : 400);
    cache = fixture.cache;
    fixture.lease(lease);
    for (long id = 1; id <= DIRECTORIES; id++) {
      directories.put(new InodeId(id), new TreeMap<>());
    }
    for (int step = 0; step < STEPS; step++) {
      InodeId directory = new InodeId(1 + random.nextInt(DIRECTORIES));
      act(directory, anyName());
      check(directory);
    }
    assertThat(List.of(leasedNames, leasedListings, leasedOpens)).allMatch(hits -> hits > 100);
    while (!inFlight.isEmpty()) {
      inFlight.remove(0).run();
    }
    cache.invalidateAll();
    assertThat(cache.bytes()).isZero();
  }

  private String anyName() {
    return "n" + random.nextInt(NAMES);
  }

  /** Long, so that a directory takes several blocks. */
  private static ByteString bytes(String name) {
    return ByteString.copyFromUtf8(name.isEmpty() ? "" : name + " ".repeat(400));
  }

  private void act(InodeId directory, String name) {
    int choice = random.nextInt(1000);
    fixture.now += random.nextInt(50_000_000);
    if (choice < 380) {
      if (!inFlight.isEmpty()) {
        inFlight.remove(random.nextInt(inFlight.size())).run();
      }
    } else if (choice < 520) {
      lookUp(directory, name);
    } else if (choice < 660) {
      list(directory, "");
    } else if (choice < 760) {
      changeEntry(directory, name, true);
    } else if (choice < 780) {
      changeEntry(directory, name, false);
    } else if (choice < 820) {
      rename(directory, name, new InodeId(1 + random.nextInt(DIRECTORIES)), anyName());
    } else if (choice < 880) {
      write(directories.get(directory).get(name));
    } else if (choice < 910) {
      fixture.names.evict(directory, bytes(name));
    } else if (choice < 920) {
      fixture.names.invalidate(directory, bytes(name));
    } else if (choice < 923) {
      fixture.leases.invalidateAll();
    } else if (choice < 926) { // the lease has expired, so changes recall nothing
      fixture.lease(++lease);
      directories.get(directory).remove(name);
    } else if (choice < 940) {
      fillCache();
    } else if (!inFlight.isEmpty()) {
      inFlight.remove(0).run();
    }
  }

  private void fillCache() {
    for (int i = 0; i < 300; i++) {
      fixture.inodeCache.put(
          Attributes.of(Inode.newBuilder().setId(1L << 40 | random.nextInt(1 << 20)).build()));
    }
  }

  private Inode inode(long id) {
    return Inode.newBuilder().setId(id).setVersion(versions.getOrDefault(id, 0L)).build();
  }

  private ReadResponse respond(ReadReply.Builder reply) {
    return random.nextInt(10) == 0 ? ReadResponse.unleased(reply.build()) : fixture.response(reply);
  }

  private void lookUp(InodeId directory, String name) {
    long sequence = fixture.inodeCache.currentSequence();
    DirectoryRead read = fixture.names.beginLookup(directory);
    ReadReply.Builder reply = ReadReply.newBuilder();
    Long child = directories.get(directory).get(name);
    if (child != null) {
      reply.setDentry(CacheFixture.dentry(child)).addInodes(inode(child)).setChunksKnown(1);
      reply.addAllChunks(CacheFixture.chunks(versions.get(child), 1).getChunksList());
    }
    ReadResponse response = respond(reply);
    inFlight.add(
        () -> {
          cache.putLookup(read, bytes(name), response, sequence, 0);
          read.close();
        });
  }

  private void list(InodeId directory, String after) {
    if (inFlight.size() > 4 && after.isEmpty()) {
      return;
    }
    long sequence = fixture.inodeCache.currentSequence();
    DirectoryRead read = fixture.names.beginPage(directory, bytes(after), false);
    NavigableMap<String, Long> rest = directories.get(directory).tailMap(after, false);
    List<String> page = rest.keySet().stream().limit(2 + random.nextInt(NAMES)).toList();
    ReadReply.Builder reply = ReadReply.newBuilder().setEnd(page.size() == rest.size());
    page.forEach(name -> reply.addEntries(CacheFixture.entry(bytes(name), inode(rest.get(name)))));
    ReadResponse response = respond(reply);
    inFlight.add(
        () -> {
          cache.putPage(read, response, cache.newListing(), true, sequence);
          read.close();
          if (!response.reply().getEnd()) {
            list(directory, page.get(page.size() - 1));
          }
        });
  }

  private List<InodeId> touch(InodeId directory, Long... children) {
    List<InodeId> changed = new ArrayList<>(List.of(directory));
    for (Long child : children) {
      if (child != null) {
        versions.merge(child, 1L, Long::sum);
        changed.add(new InodeId(child));
      }
    }
    return changed;
  }

  private void changeEntry(InodeId directory, String name, boolean isOwn) {
    Long child = random.nextInt(3) == 0 ? null : Long.valueOf(++lastInode);
    Map<String, Long> entries = directories.get(directory);
    Long previous = child == null ? entries.remove(name) : entries.put(name, child);
    List<InodeId> changed = touch(directory, previous, child);
    if (isOwn) {
      fixture.names.changed(
          directory,
          bytes(name),
          child == null ? null : CacheFixture.dentry(child),
          fixture.mutated(changed));
    } else {
      changed.forEach(fixture.leases::invalidate);
    }
  }

  private void rename(InodeId from, String name, InodeId to, String newName) {
    if (!directories.get(from).containsKey(name) || (from.equals(to) && name.equals(newName))) {
      return;
    }
    long child = directories.get(from).remove(name);
    List<InodeId> changed = touch(from, child, directories.get(to).put(newName, child));
    changed.add(to);
    fixture.names.renamed(
        from,
        bytes(name),
        to,
        bytes(newName),
        CacheFixture.dentry(child),
        fixture.mutated(changed));
  }

  /** Changes a file. The response to this mount's own change may be cached late. */
  private void write(Long file) {
    if (file == null) {
      return;
    }
    versions.merge(file, 1L, Long::sum);
    if (random.nextBoolean()) {
      fixture.leases.invalidate(new InodeId(file));
      return;
    }
    Inode written = inode(file);
    MutationResult result = fixture.mutated(Set.of(new InodeId(file)));
    MetadataReadLeaseTracker.LeaseStamp stamp = result.leased(new InodeId(file));
    inFlight.add(
        () -> fixture.inodeCache.put(Attributes.of(written), stamp, CachedInode.NOT_REQUESTED));
  }

  private void check(InodeId directory) {
    NavigableMap<String, Long> entries = directories.get(directory);
    for (int i = 0; i < NAMES; i++) {
      LookupResult found = fixture.names.find(directory, bytes("n" + i));
      Long child = entries.get("n" + i);
      if (found != null && found.isLeased()) {
        assertThat(found.child()).isEqualTo(child == null ? null : new InodeId(child));
        leasedNames++;
      }
      if (child != null) {
        checkFile(new InodeId(child));
      }
    }
    DirectoryPage page = fixture.names.page(directory, ByteString.EMPTY, 0);
    if (page != null) {
      List<DirectoryEntry> expected = new ArrayList<>();
      entries.forEach(
          (name, child) ->
              expected.add(
                  DirectoryEntry.newBuilder()
                      .setName(bytes(name))
                      .setDentry(CacheFixture.dentry(child))
                      .build()));
      assertThat(page.entries()).isEqualTo(expected);
      leasedListings++;
    }
  }

  private void checkFile(InodeId file) {
    long version = versions.get(file.value());
    Attributes attributes = fixture.inodeCache.leasedAttributes(file);
    if (attributes != null) {
      assertThat(attributes.version()).isEqualTo(version);
    }
    OpenedInode opened = fixture.inodeCache.open(file);
    if (opened != null) {
      assertThat(opened.attributes().version()).isEqualTo(version);
      assertThat(opened.chunks()).isEqualTo(CacheFixture.chunks(version, 1));
      leasedOpens++;
    }
  }
}
