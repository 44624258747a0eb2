package io.curvefs.client.meta.cache;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.cache.DirectoryListingCache.DirectoryRead;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.meta.session.MutationResult;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportedContent;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.ReadReply;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ImportedFiles;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** A metadata cache with real leases and a manual clock, and builders for its responses. */
final class CacheFixture {
  static final RaftGroupId GROUP = new RaftGroupId(1);
  static final SessionId SESSION = new SessionId(1);

  long now = 1_000_000_000_000L;
  final MetadataReadLeaseTracker leases = new MetadataReadLeaseTracker(() -> now);
  final MetadataCache cache;
  final InodeCache inodeCache;
  final DirectoryListingCache names;

  CacheFixture(Duration timeout, Duration negativeTimeout, int files) {
    MetaOptions options =
        new MetaOptions(
            timeout,
            timeout,
            negativeTimeout,
            Duration.ZERO,
            Duration.ofMinutes(1),
            files,
            true,
            null);
    cache = new MetadataCache(options, leases, () -> now, Scheduler.SYSTEM);
    inodeCache = cache.inodes();
    names = cache.directories();
    leases.addListener(cache::endLease);
    leases.useSession(SESSION);
  }

  void lease(long number) {
    leases.accept(SESSION, GROUP, number, now + Duration.ofDays(100).toNanos());
  }

  /** Wraps a reply to a request that is sent now. It is leased if there is a lease. */
  ReadResponse response(ReadReply.Builder reply) {
    MetadataReadLeaseTracker.LeaseStamp stamp = leases.stamp(GROUP);
    return new ReadResponse(reply.setLease(stamp.lease()).build(), stamp, Set.of());
  }

  static Dentry dentry(long child) {
    return Dentry.newBuilder().setChild(child).setType(FileType.REGULAR).build();
  }

  static DirectoryEntry entry(ByteString name, Inode inode) {
    return DirectoryEntry.newBuilder()
        .setName(name)
        .setDentry(dentry(inode.getId()))
        .setInode(inode.toByteString())
        .build();
  }

  static FileChunks chunks(long slice, int length) {
    Extent.Builder extent =
        Extent.newBuilder().setLength(length).setSlice(slice).setSliceLength(length);
    return FileChunks.newBuilder()
        .addChunks(IndexedChunk.newBuilder().setChunk(Chunk.newBuilder().addExtents(extent)))
        .setChunksKnown(1)
        .build();
  }

  static FileChunks importedChunks(long firstSlice, ImportedObject object) {
    ImportedContent content =
        ImportedContent.newBuilder().setObject(object).setFirstSlice(firstSlice).build();
    int count = ImportedFiles.sliceCount(object.getSize());
    FileChunks.Builder chunks = FileChunks.newBuilder().setChunksKnown(count);
    for (int index = 0; index < count; index++) {
      chunks.addChunks(
          IndexedChunk.newBuilder().setIndex(index).setChunk(ImportedFiles.chunk(content, index)));
    }
    return chunks.build();
  }

  /** Caches a page that is not the last. */
  void putPage(InodeId directory, List<DirectoryEntry> entries, @Nullable ListingState listing) {
    try (DirectoryRead read = names.beginLookup(directory)) {
      ReadResponse page = response(ReadReply.newBuilder().addAllEntries(entries));
      cache.putPage(read, page, listing, false, inodeCache.currentSequence());
    }
  }

  /** Completes a mutation by this mount that changed these inodes. */
  MutationResult mutated(Collection<InodeId> inodes) {
    MetadataReadLeaseTracker.LeaseStamp stamp =
        leases.completeMutation(leases.beginMutation(GROUP), inodes);
    return new MutationResult(
        MutateReply.getDefaultInstance(),
        stamp,
        Set.copyOf(inodes.stream().map(InodeId::value).toList()));
  }

  /** Changes an entry as this mount; a child of 0 removes it. */
  void change(InodeId directory, ByteString name, long child) {
    names.changed(directory, name, child == 0 ? null : dentry(child), mutated(List.of(directory)));
  }
}
