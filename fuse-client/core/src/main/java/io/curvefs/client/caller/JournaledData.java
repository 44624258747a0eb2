package io.curvefs.client.caller;

import java.util.function.BooleanSupplier;

/**
 * What this mount's write-back journal held of a file at some moment, with or without a pending
 * mark.
 *
 * @param length of the file with that data
 * @param isPending whether some of it is still uncommitted; later writes do not count
 */
public record JournaledData(long length, BooleanSupplier isPending) {}
