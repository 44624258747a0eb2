package io.curvefs.client.pagecache;

/** The validity of the kernel's cached length and pages at an open. */
public record CacheValidity(boolean lengthIsCurrent, boolean pagesAreCurrent) {}
