package io.curvefs.client.tree.inspect;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.control.VisibleSources;
import io.curvefs.client.inspect.MetadataConnection;
import io.curvefs.client.inspect.SourceObjectRange;
import io.curvefs.client.inspect.UncachedInodeReader;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.id.InodeId;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeFacts;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Volume;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.slice.ImportSources;
import io.curvefs.space.VolumeUri;
import java.io.IOException;
import java.util.HashSet;
import java.util.Set;

/**
 * Describes an inode for {@code curvefs info}. Every caller gets what stat(2) returns and the
 * location of the metadata; only one who may read the inode gets the location of its data. Fields
 * are copied one by one, so that a new field of a message stays in the mount. Other hard links are
 * not reported, because finding them takes a scan of all directory entries.
 */
public record InodeInfoJob(MetaClient meta) implements TreeJob {
  @Override
  public void run(TreeJobContext job) throws IOException {
    MetadataConnection connection = MetadataConnection.of(meta);
    connection.latestRouting();
    UncachedInodeReader reads = new UncachedInodeReader(connection);
    describe(reads, job.caller(), reads.inode(job.directory()), job::sendResult);
  }

  /** Reports the inode, and then each chunk. A command with a token calls this itself, as root. */
  public static void describe(
      UncachedInodeReader reads,
      JobCaller caller,
      Inode inode,
      UncachedInodeReader.ResultVisitor<InodeFacts> results)
      throws IOException {
    boolean isReadable = caller.may(inode, JobCaller.READ);
    Routing routing = reads.reader().routing(); // knows the partition of an inode that was read
    FileSystem fileSystem = routing.getFileSystem();
    int group = fileSystem.getPartitionGroups(new InodeId(inode.getId()).partition());
    InodeFacts.Builder facts =
        InodeFacts.newBuilder()
            .setInode(
                visible(AccessTimes.shown(inode, fileSystem.getReadsTrackedSince()), isReadable))
            .setReadable(isReadable)
            .setGroup(group)
            .addAllMetaservers(
                LeaderClient.members(routing, group).stream().map(HostPort::toString).toList())
            .setFileSystem(visible(fileSystem, isReadable));
    results.visit(facts.build());
    if (isReadable) {
      VisibleSources sources = new VisibleSources(caller.uid(), caller::isInGroup);
      Set<Integer> sentSources = new HashSet<>();
      reads.chunks(
          inode, chunk -> results.visit(withSources(chunk, fileSystem, sources, sentSources)));
    }
  }

  private static Inode visible(Inode inode, boolean isReadable) {
    Inode.Builder shown =
        Inode.newBuilder()
            .setId(inode.getId())
            .setType(inode.getType())
            .setMode(inode.getMode())
            .setUid(inode.getUid())
            .setGid(inode.getGid())
            .setNlink(inode.getNlink())
            .setLength(inode.getLength())
            .setAllocated(inode.getAllocated())
            .setAtime(inode.getAtime())
            .setMtime(inode.getMtime())
            .setCtime(inode.getCtime())
            .setSymlinkTarget(inode.getSymlinkTarget());
    for (PendingWrite mark : inode.getPendingList()) {
      shown
          .addPendingBuilder()
          .setLength(mark.getLength())
          .setHost(mark.getHost())
          .setMountPoint(mark.getMountPoint());
    }
    if (isReadable) {
      shown.setEntries(inode.getEntries()).setPoolSet(inode.getPoolSet());
      if (inode.getExtras().hasImported()) {
        ImportRecord record = inode.getExtras().getImported();
        shown
            .getExtrasBuilder()
            .getImportedBuilder()
            .setModified(record.getModified())
            .setMaterialized(record.getMaterialized());
      }
    }
    return shown.build();
  }

  private static FileSystem visible(FileSystem fileSystem, boolean isReadable) {
    FileSystem.Builder shown = FileSystem.newBuilder().setName(fileSystem.getName());
    if (!isReadable) {
      return shown.build();
    }
    shown.setUuid(fileSystem.getUuid());
    if (fileSystem.hasVolumeStorage()) {
      shown.getVolumeStorageBuilder().setPoolSet(fileSystem.getVolumeStorage().getPoolSet());
      for (Volume volume : fileSystem.getVolumeStorage().getVolumesList()) {
        shown
            .getVolumeStorageBuilder()
            .addVolumesBuilder()
            .setNumber(volume.getNumber())
            .setUri(VolumeUri.redacted(volume.getUri()));
      }
    } else {
      shown
          .getObjectStoreBuilder()
          .setEndpoint(fileSystem.getObjectStore().getEndpoint())
          .setRegion(fileSystem.getObjectStore().getRegion())
          .setBucket(fileSystem.getObjectStore().getBucket());
    }
    return shown.build();
  }

  private static InodeFacts withSources(
      IndexedChunk chunk, FileSystem fileSystem, VisibleSources sources, Set<Integer> sentSources) {
    InodeFacts.Builder facts = InodeFacts.newBuilder().addChunks(chunk);
    for (SourceObjectRange range : SourceObjectRange.of(chunk.getIndex(), chunk.getChunk())) {
      if (sentSources.add(range.object().getSource())) {
        ImportSources.find(fileSystem, range.object().getSource())
            .map(sources::describe)
            .ifPresent(source -> facts.getFileSystemBuilder().addSources(source));
      }
    }
    return facts.build();
  }
}
