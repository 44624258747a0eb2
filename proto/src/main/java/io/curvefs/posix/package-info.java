/**
 * What POSIX says of locks and ACLs: the pure rules that client and metaserver share. Knows no
 * wire, no store, no clock.
 */
@NullMarked
package io.curvefs.posix;

import org.jspecify.annotations.NullMarked;
