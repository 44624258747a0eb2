package io.curvefs.client.tree;

import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.objectstore.s3.SourcePolicy;

/** The parts of a mount that tree jobs use. */
public record TreeServices(NamespaceClient namespace, Vfs vfs, SourcePolicy sources) {
  public TreeServices(NamespaceClient namespace, Vfs vfs) {
    this(namespace, vfs, SourcePolicy.DEFAULT);
  }
}
