/**
 * The permissions of a user on whose behalf a mount works on a tree, and the services for that
 * work.
 */
@NullMarked
package io.curvefs.client.caller;

import org.jspecify.annotations.NullMarked;
