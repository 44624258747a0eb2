/**
 * Two-phase commit for changes whose rows are in several Raft groups: prepare, decide, finish, and
 * recovery by a new leader. Addresses groups by id through one interface.
 */
@NullMarked
package io.curvefs.metaserver.transaction;

import org.jspecify.annotations.NullMarked;
