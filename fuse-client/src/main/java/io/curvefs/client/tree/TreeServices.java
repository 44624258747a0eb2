package io.curvefs.client.tree;

import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.vfs.Vfs;

/** The parts of a mount that tree jobs use. */
public record TreeServices(NamespaceClient namespace, Vfs vfs) {}
