package io.curvefs.client.meta.cache;

import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.id.InodeId;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether a cached value may be served: until its timeout, for as long as a lease covers
 * it, or once more while the listing that supplied it is in use. Thread-safe and lock-free.
 */
final class CacheExpiry {
  /** The results of older listings are treated like those of single requests. */
  private static final int LISTINGS_MAX = 1 << 14;

  private final MetadataReadLeaseTracker leases;
  private final LongSupplier nanoTime;
  private final long origin;
  private final AtomicInteger listingCount = new AtomicInteger();

  /** The latest listings, by id modulo the length. */
  private final AtomicReferenceArray<@Nullable ListingState> listings =
      new AtomicReferenceArray<>(LISTINGS_MAX);

  CacheExpiry(MetadataReadLeaseTracker leases, LongSupplier nanoTime) {
    this.leases = leases;
    this.nanoTime = nanoTime;
    this.origin = nanoTime.getAsLong();
  }

  /** Returns the nanoseconds since the cache was created, which encode in few bytes. */
  long now() {
    return nanoTime.getAsLong() - origin;
  }

  ListingState newListing(boolean allowsLateUse) {
    int id = listingCount.updateAndGet(last -> last == Integer.MAX_VALUE ? 1 : last + 1);
    ListingState listing = new ListingState(id, allowsLateUse, nanoTime);
    touch(listing);
    return listing;
  }

  /** Records a use of a listing, or of one of its results. */
  void touch(@Nullable ListingState listing) {
    if (listing != null) {
      listing.lastUse = now();
      if (listings.get(listing.id % LISTINGS_MAX) != listing) {
        listings.set(listing.id % LISTINGS_MAX, listing);
      }
    }
  }

  @Nullable ListingState listingOf(CachedValue value) {
    ListingState listing = value.listing == 0 ? null : listings.get(value.listing % LISTINGS_MAX);
    return listing != null && listing.id == value.listing ? listing : null;
  }

  /** See {@link MetadataReadLeaseTracker#isHeld}. */
  boolean isHeld(int epoch, InodeId inode) {
    return leases.isHeld(epoch, inode, 0);
  }

  boolean isLeased(CachedValue value) {
    return staysLeased(value, 0);
  }

  boolean staysLeased(CachedValue value, long nanos) {
    return leases.isHeld(value.epoch, value.leasedInode, nanos);
  }

  boolean isFresh(CachedValue value) {
    return isLeased(value) || (!value.isRecalled && value.freshUntil - now() > 0);
  }

  /**
   * Whether a value that is not fresh may be used once more. That applies to listing results,
   * unless they were leased, in which case the lease decides.
   */
  boolean allowsLateUse(CachedValue value, long pauseNanosMax) {
    ListingState from = listingOf(value);
    return from != null
        && from.allowsLateUse
        && !value.wasLeased
        && !value.wasUsedLate
        && now() - from.lastUse < pauseNanosMax;
  }

  boolean canServe(CachedValue value, long pauseNanosMax) {
    return isFresh(value) || allowsLateUse(value, pauseNanosMax);
  }
}
