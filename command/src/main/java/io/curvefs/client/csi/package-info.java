/**
 * The driver for the Container Storage Interface: directories of file systems as volumes of
 * Kubernetes. It changes directories through a session and sees mounts from outside; knows neither
 * FUSE nor the options of commands. docs/operating/kubernetes.md has the picture.
 */
@NullMarked
package io.curvefs.client.csi;

import org.jspecify.annotations.NullMarked;
