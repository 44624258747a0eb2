package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.JournaledData;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.SliceUploader;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.quota.BatchQuotaEnforcer;
import io.curvefs.client.quota.QuotaEnforcer;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.Inode;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Gives tree jobs access to the state that system calls maintain in this mount: quota usage,
 * uncommitted data and the kernel's caches. Checks no permissions. Thread-safe.
 */
public final class TreeSupport implements TreeServices {
  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final OpenFiles files;
  private final BatchQuotaEnforcer quotas;
  private final ListingFilter listingFilter;
  private final EntryOperations entries;
  private final FileCloner clones;
  private final KernelNodes nodes;

  TreeSupport(
      NamespaceClient namespace,
      MetaClient meta,
      OpenFiles files,
      QuotaEnforcer quotas,
      ListingFilter listingFilter,
      EntryOperations entries,
      FileCloner clones,
      KernelNodes nodes) {
    this.namespace = namespace;
    this.meta = meta;
    this.files = files;
    this.quotas = new BatchQuotaEnforcer(namespace, quotas);
    this.listingFilter = listingFilter;
    this.entries = entries;
    this.clones = clones;
    this.nodes = nodes;
  }

  @Override
  public NamespaceClient namespace() {
    return namespace;
  }

  @Override
  public MetaClient meta() {
    return meta;
  }

  @Override
  public BatchQuotaEnforcer quotas() {
    return quotas;
  }

  @Override
  public ListingFilter listingFilter() {
    return listingFilter;
  }

  @Override
  public InodeId makePrivateDirectory(JobCaller owner, InodeId parent, ByteString name)
      throws ErrorCodeException {
    CallerIdentity identity = new CallerIdentity(owner.uid(), owner.gid());
    return entries.make(identity, parent, name, FileType.DIRECTORY, PRIVATE_DIRECTORY_MODE, 0).id();
  }

  @Override
  public CompletableFuture<Void> upload(InlineBlock block) throws IOException {
    return Objects.requireNonNull(sliceUploader()).upload(block);
  }

  @Override
  public void invalidateKernelEntry(InodeId parent, ByteString name) {
    for (long node : nodes.nodesOf(parent)) {
      files.pageCache.kernel().invalidateEntry(node, name);
    }
  }

  @Override
  public void removed(InodeId parent, List<NamedInode> entries) {
    for (NamedInode entry : entries) {
      invalidateKernelEntry(parent, entry.name());

      if (entry.inode().getNlink() > 1 || files.find(entry.id()) != null) {
        invalidateKernelAttributes(entry.id()); // its link count can still be seen
      }
    }
    invalidateKernelAttributes(parent);
  }

  @Override
  public void invalidateKernelAttributes(InodeId inode) {
    for (long node : nodes.nodesOf(inode)) {
      files.pageCache.kernel().invalidateAttributes(node);
    }
  }

  @Override
  public Map<InodeId, String> drainAll() throws IOException {
    files.pageCache.mappableFiles().forEach(files.pageCache::syncPages);
    return files.drainAll();
  }

  /** See {@link io.curvefs.client.file.FileIoProvider#sliceUploader}. */
  public @Nullable SliceUploader sliceUploader() {
    return files.sliceUploader();
  }

  @Override
  public void drain(InodeId file) throws IOException {
    files.pageCache.syncPages(file);
    files.drain(file);
  }

  @Override
  public @Nullable JournaledData journaledData(Inode file) throws IOException {
    FileIo data = files.find(new InodeId(file.getId()));
    if (data == null) {
      return null;
    }
    BooleanSupplier isPending = data.journaled();
    return isPending.getAsBoolean()
        ? new JournaledData(data.withUncommitted(() -> Attributes.of(file)).length(), isPending)
        : null;
  }

  @Override
  public long cloneRange(InodeId source, InodeId copy, long offset, long end) throws IOException {
    return files.withContent(
        copy, file -> clones.copy(source, file, offset, end - offset, chunks -> true));
  }
}
