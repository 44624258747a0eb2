/**
 * The files that clients have open and the leases that they hold, as tracked by a group's leader.
 * The state is volatile: clients report it again to a new leader.
 */
@NullMarked
package io.curvefs.metaserver.session;

import org.jspecify.annotations.NullMarked;
