/** The wiring, identity and command of one metaserver process. */
@NullMarked
package io.curvefs.metaserver.server;

import org.jspecify.annotations.NullMarked;
