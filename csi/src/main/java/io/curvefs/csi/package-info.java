/**
 * The Container Storage Interface driver, which provides file system directories as Kubernetes
 * volumes. It changes directories through a metadata session and manages mounts from outside, and
 * depends on neither FUSE nor command options. No other package uses gRPC. See
 * docs/operating/kubernetes.md for an overview.
 */
@NullMarked
package io.curvefs.csi;

import org.jspecify.annotations.NullMarked;
