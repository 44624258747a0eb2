/**
 * The access log of a mount, with one line per kernel request. Does not depend on mounts or request
 * handling.
 */
@NullMarked
package io.curvefs.client.accesslog;

import org.jspecify.annotations.NullMarked;
