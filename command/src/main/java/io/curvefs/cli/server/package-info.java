/** The commands that run a metaserver or the embedded S3 server. */
@NullMarked
package io.curvefs.cli.server;

import org.jspecify.annotations.NullMarked;
