package io.curvefs.csi;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.file.RangeCloner;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.BucketLocationSupplier;
import io.curvefs.client.quota.BatchQuotaEnforcer;
import io.curvefs.client.quota.QuotaEnforcer;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.proto.Create;
import io.curvefs.proto.FileType;
import io.curvefs.proto.InlineBlock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;

/**
 * Lets the controller create and restore snapshots of a file system in a bucket. It has no mount,
 * and so neither uncommitted data nor kernel caches. It contacts the bucket only to upload inline
 * blocks. Thread-safe.
 */
final class CsiTreeServices implements TreeServices, AutoCloseable {
  /** An inline block has at most 64 KiB, so the uploads in flight hold at most 16 MiB. */
  private static final int UPLOADS_MAX = 256;

  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final QuotaEnforcer quotas;
  private final BatchQuotaEnforcer batchQuotas;
  private final ListingFilter listingFilter;
  private final ObjectStore objects;
  private final Semaphore uploads = new Semaphore(UPLOADS_MAX);

  /** Uses a session, which the caller closes afterwards. */
  CsiTreeServices(NamespaceClient namespace, MetaClient meta) throws IOException {
    this.namespace = namespace;
    this.meta = meta;
    this.quotas = new QuotaEnforcer(namespace, meta, file -> null);
    this.batchQuotas = new BatchQuotaEnforcer(namespace, quotas);
    this.listingFilter = new ListingFilter(namespace, false);
    this.objects =
        S3ObjectStore.open(
            new BucketLocationSupplier(meta::fileSystem), S3ConnectionLimits.DEFAULTS);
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
    return batchQuotas;
  }

  @Override
  public ListingFilter listingFilter() {
    return listingFilter;
  }

  @Override
  public InodeId makePrivateDirectory(JobCaller owner, InodeId parent, ByteString name)
      throws ErrorCodeException {
    Create.Builder create =
        Create.newBuilder()
            .setParent(parent.value())
            .setName(name)
            .setType(FileType.DIRECTORY)
            .setMode(PRIVATE_DIRECTORY_MODE)
            .setUid(owner.uid())
            .setGid(owner.gid());
    batchQuotas.chargeInode(create);
    return namespace.mutator().create(create).id();
  }

  @Override
  public long cloneRange(InodeId source, InodeId copy, long offset, long end) throws IOException {
    RangeCloner.Destination destination =
        new RangeCloner.Destination() {
          @Override
          public InodeId inode() {
            return copy;
          }

          @Override
          public void chargeGrowth(long length) throws ErrorCodeException {
            quotas.chargeGrowth(copy, length);
          }
        };
    return new RangeCloner(namespace, meta)
        .copy(source, destination, offset, end - offset, chunks -> true);
  }

  @Override
  public CompletableFuture<Void> upload(InlineBlock block) {
    String uuid = meta.fileSystem().getUuid();
    String key = ObjectKeys.block(uuid, block.getSlice(), 0, block.getData().size());
    uploads.acquireUninterruptibly(); // the store's timeout ends each upload
    return objects
        .put(key, List.of(ByteBuffer.wrap(block.getData().toByteArray())))
        .whenComplete((done, failure) -> uploads.release());
  }

  @Override
  public void drain(InodeId file) {}

  @Override
  public Map<InodeId, String> drainAll() {
    return Map.of();
  }

  @Override
  public void invalidateKernelEntry(InodeId parent, ByteString name) {}

  @Override
  public void invalidateKernelAttributes(InodeId inode) {}

  @Override
  public void removed(InodeId parent, List<NamedInode> entries) {}

  @Override
  public void close() {
    objects.close();
  }
}
