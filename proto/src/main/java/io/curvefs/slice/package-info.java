/**
 * The mapping of file data to slices, as pure arithmetic shared by client and metaserver.
 * Independent of the network, storage and clocks.
 */
@NullMarked
package io.curvefs.slice;

import org.jspecify.annotations.NullMarked;
