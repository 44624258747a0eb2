/** Stores and distributes the cluster key, and authorizes each request against its token. */
@NullMarked
package io.curvefs.metaserver.auth;

import org.jspecify.annotations.NullMarked;
