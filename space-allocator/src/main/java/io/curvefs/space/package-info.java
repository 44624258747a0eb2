/**
 * Addresses on block volumes: volumes, block groups and block ranges. Pure value types shared by
 * metaserver and client. Independent of block ownership and devices.
 */
@NullMarked
package io.curvefs.space;

import org.jspecify.annotations.NullMarked;
