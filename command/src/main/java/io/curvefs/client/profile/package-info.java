/** Follows access logs and aggregates their requests. Does not depend on mounts or terminals. */
@NullMarked
package io.curvefs.client.profile;

import org.jspecify.annotations.NullMarked;
