package io.curvefs.client.tree;

import io.curvefs.client.vfs.Vfs;
import io.curvefs.client.meta.NamespaceClient;

/** The parts of a mount that tree jobs use. */
public record TreeServices(NamespaceClient namespace, Vfs vfs) {}
