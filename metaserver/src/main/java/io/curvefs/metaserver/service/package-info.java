/**
 * Handles external requests: checks that this server may serve them, selects the operation and
 * builds the response.
 */
@NullMarked
package io.curvefs.metaserver.service;

import org.jspecify.annotations.NullMarked;
