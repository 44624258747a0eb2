/**
 * Tracks which cached metadata a mount may serve under its leases, and provides the lease clock.
 * Independent of the RPC layer.
 */
@NullMarked
package io.curvefs.client.meta.lease;

import org.jspecify.annotations.NullMarked;
