/**
 * The state that a mount's worker process leaves to its successor, after a crash or an upgrade.
 * Stores records without knowing what they mean; depends on no other part of the client.
 */
@NullMarked
package io.curvefs.client.state;

import org.jspecify.annotations.NullMarked;
