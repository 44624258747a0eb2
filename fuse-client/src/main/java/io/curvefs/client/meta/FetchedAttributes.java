package io.curvefs.client.meta;

import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import org.jspecify.annotations.Nullable;

/**
 * Fetched attributes with their lease stamp.
 *
 * @param leased see {@link ReadResponse#leased}
 */
record FetchedAttributes(
    Attributes attributes, MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {}
