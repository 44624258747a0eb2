package io.curvefs.client.meta.cache;

import io.curvefs.client.meta.MetadataCachePolicy;
import io.curvefs.id.InodeId;
import org.jspecify.annotations.Nullable;

/**
 * A cached lookup result.
 *
 * @param isLeased whether a lease guarantees that it is current
 * @param mayResolve whether it is leased or within {@link MetadataCachePolicy#unleasedNameTimeout};
 *     otherwise it only tells what the name has recently led to
 */
public record LookupResult(
    @Nullable InodeId child,
    @Nullable ListingState listing,
    boolean isLeased,
    boolean mayResolve) {}
