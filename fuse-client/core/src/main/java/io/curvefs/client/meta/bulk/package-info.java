/**
 * Reads and changes whole trees in batches, which bypass leases and the metadata cache. Does not
 * know the jobs that send them.
 */
@NullMarked
package io.curvefs.client.meta.bulk;

import org.jspecify.annotations.NullMarked;
