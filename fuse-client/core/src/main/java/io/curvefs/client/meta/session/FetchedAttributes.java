package io.curvefs.client.meta.session;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import org.jspecify.annotations.Nullable;

/**
 * Fetched attributes with their lease stamp.
 *
 * @param leased see {@link ReadResponse#leased}
 */
public record FetchedAttributes(
    Attributes attributes, MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {}
