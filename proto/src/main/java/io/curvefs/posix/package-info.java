/**
 * The POSIX rules for locks and ACLs, as pure functions shared by client and metaserver.
 * Independent of the network, storage and clocks.
 */
@NullMarked
package io.curvefs.posix;

import org.jspecify.annotations.NullMarked;
