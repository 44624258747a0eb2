package io.curvefs.client.testing;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.testing.MemoryBucket;
import io.curvefs.objectstore.testing.MemoryObject;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ImportedObject;
import io.curvefs.proto.Inode;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.PutSourceRequest;
import io.curvefs.proto.RemoveSourceRequest;
import io.curvefs.slice.ImportedFiles;
import java.io.IOException;
import java.util.List;

/**
 * A registered source whose objects are imported into the root directory one batch at a time,
 * through a mount of its own. Closing it fails if the source has received a write.
 */
public final class ImportedDataset implements AutoCloseable {
  public static final String BUCKET = "datasets";
  public static final String PREFIX = "set/";

  public final MemoryS3Server s3 = MemoryS3Server.start();
  public final MemoryBucket objects = s3.bucket(BUCKET);

  private final LocalCluster cluster;
  private final String fileSystem;
  private final LocalMount importer;
  private ImportSource source;
  private long slices;

  public ImportedDataset(LocalCluster cluster, String fileSystem) throws IOException {
    this.cluster = cluster;
    this.fileSystem = fileSystem;
    S3Credentials.StaticKeys keys = S3Credentials.of("source-reader", "source-secret");
    s3.requireKeys(keys);
    register(keys);
    importer = new LocalMount(cluster, fileSystem);
  }

  /** Registers the source, or replaces its keys. */
  public void register(S3Credentials.StaticKeys keys) throws IOException {
    ObjectStoreConfig.Builder store =
        ObjectStoreConfig.newBuilder()
            .setBucket(BUCKET)
            .setEndpoint(s3.endpoint())
            .setRegion("us-east-1")
            .setAccessKey(keys.accessKey())
            .setSecretKey(keys.secretKey());
    PutSourceRequest.Builder put =
        PutSourceRequest.newBuilder()
            .setFileSystem(fileSystem)
            .setSource(ImportSource.newBuilder().setStore(store).setPrefix(PREFIX));
    source = cluster.coordinate(CoordinateRequest.newBuilder().setPutSource(put)).getSource();
  }

  public void unregister() throws IOException {
    cluster.coordinate(
        CoordinateRequest.newBuilder()
            .setRemoveSource(
                RemoveSourceRequest.newBuilder()
                    .setFileSystem(fileSystem)
                    .setSource(source.getId())));
  }

  /** Returns the file name of an object: the last component of its key. */
  public static ByteString nameOf(String key) {
    return ByteString.copyFromUtf8(key.substring(key.lastIndexOf('/') + 1));
  }

  public InodeId add(MemoryObject object) throws IOException {
    return addAll(List.of(object));
  }

  /** Returns the inode of the first object, which the others follow consecutively. */
  public InodeId addAll(List<MemoryObject> batch) throws IOException {
    CreateBatch.Builder create = CreateBatch.newBuilder().setParent(InodeId.ROOT.value());
    for (MemoryObject object : batch) {
      create.addEntries(entry(object));
    }
    return importer.namespace.batches().create(create.build());
  }

  /** Replaces a file by the import of another version, as a refresh does. */
  public InodeId replace(InodeId file, MemoryObject object) throws IOException {
    Inode old = importer.meta.reads().chunks(file, 0, 1).getInodes(0);
    return importer
        .namespace
        .batches()
        .create(
            CreateBatch.newBuilder()
                .setParent(InodeId.ROOT.value())
                .addEntries(entry(object).setReplaces(ImportedFiles.replaces(old)))
                .build());
  }

  public void remove(String key) throws IOException {
    importer.vfs.entries().unlink(InodeId.ROOT, nameOf(key));
  }

  private NewEntry.Builder entry(MemoryObject object) throws IOException {
    String versionId = object.versionId().equals("null") ? "" : object.versionId();
    ImportedObject imported =
        ImportedFiles.object(source, object.key(), object.size(), object.etag(), versionId);
    long first = SliceId.of(importer.meta.session(), slices + 1).value();
    slices += ImportedFiles.sliceCount(object.size());
    return ImportedFiles.entry(
        nameOf(object.key()), Inode.newBuilder().setMode(0644), source, imported, first);
  }

  @Override
  public void close() throws IOException {
    importer.close();
    s3.close();
    if (!s3.writeRequests().isEmpty()) {
      throw new AssertionError("the source has received " + s3.writeRequests());
    }
  }
}
