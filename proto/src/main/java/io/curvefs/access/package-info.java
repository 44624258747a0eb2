/**
 * A cluster's key, the tokens that it signs, and where a host keeps them. Knows neither connections
 * nor requests.
 */
@NullMarked
package io.curvefs.access;

import org.jspecify.annotations.NullMarked;
