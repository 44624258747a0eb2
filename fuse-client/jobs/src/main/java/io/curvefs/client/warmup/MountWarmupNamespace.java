package io.curvefs.client.warmup;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.file.object.FileBlockLister;
import io.curvefs.client.file.object.FileBlockLister.FilePart;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.NamespaceClient.PageWithAttributes;
import io.curvefs.client.meta.namespace.UploadWaiter;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.util.Collection;
import java.util.List;

/** Reads the mount's directory tree through the mount's own metadata cache. */
public final class MountWarmupNamespace implements WarmupNamespace {
  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final FileBlockLister blocks;
  private final ListingFilter filter;
  private final InodeId root;

  public MountWarmupNamespace(
      NamespaceClient namespace,
      MetaClient meta,
      ListingFilter filter,
      InodeId root,
      boolean readOnly) {
    this.namespace = namespace;
    this.meta = meta;
    this.blocks = new FileBlockLister(namespace, meta, readOnly);
    this.filter = filter;
    this.root = root;
  }

  @Override
  public Attributes root() throws ErrorCodeException {
    return namespace.attributes(root);
  }

  @Override
  public Attributes attributes(InodeId inode) throws ErrorCodeException {
    return namespace.attributes(inode);
  }

  @Override
  public Attributes child(InodeId parent, ByteString name) throws ErrorCodeException {
    return namespace.attributes(namespace.child(parent, name));
  }

  @Override
  public PageWithAttributes list(InodeId directory, ByteString after) throws ErrorCodeException {
    return namespace.listWithAttributes(directory, after);
  }

  @Override
  public boolean hides(ByteString name, InodeId directory) throws ErrorCodeException {
    return filter.hides(name, directory);
  }

  @Override
  public String memcachedNote() {
    if (meta.hasCacheKeyOfReadOnlyToken()) {
      return "note: this mount's data in memcached serves only mounts with the same read-only token";
    }
    return meta.fileSystem().hasReadOnlyKeys()
        ? "note: this mount's data in memcached does not serve mounts with a read-only token,"
            + " which need a warmup of their own"
        : "";
  }

  @Override
  public List<FilePart> firstParts(Collection<InodeId> files, WarmupShare share)
      throws ErrorCodeException {
    return blocks.firstParts(files, share::has);
  }

  @Override
  public void awaitUpload(InodeId file, UploadWaiter.Listener listener) throws ErrorCodeException {
    namespace.uploads().await(file, namespace.freshAttributes(file).pending(), listener);
  }

  @Override
  public FilePart partFrom(InodeId file, int chunk, WarmupShare share) throws ErrorCodeException {
    return blocks.partFrom(file, chunk, share::has);
  }
}
