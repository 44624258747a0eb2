package io.curvefs.metaserver.store;

import java.util.List;

/**
 * How the rows of a new group differ from those of the group that it is derived from.
 *
 * @param dropped the ranges that are deleted first
 * @param changes what is written afterwards, including the applied index
 */
public record DerivedRows(List<KeyRange> dropped, WriteSet changes) {}
