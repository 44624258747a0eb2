/** Wires the components of one metaserver process together and dispatches its requests. */
@NullMarked
package io.curvefs.metaserver.server;

import org.jspecify.annotations.NullMarked;
