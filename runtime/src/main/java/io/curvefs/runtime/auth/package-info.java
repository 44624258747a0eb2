/**
 * A cluster's key, the tokens that it signs, and their storage on a host. Does not depend on
 * connections or requests.
 */
@NullMarked
package io.curvefs.runtime.auth;

import org.jspecify.annotations.NullMarked;
