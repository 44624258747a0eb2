/**
 * The options of {@code curvefs csi}. Every command loads this package, so it must not depend on
 * gRPC or the CSI messages.
 */
@NullMarked
package io.curvefs.cli.csi;

import org.jspecify.annotations.NullMarked;
