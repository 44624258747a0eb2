/**
 * {@code curvefs import}: lists a bucket and streams the listing to a job in the mount, which takes
 * all decisions about files.
 */
@NullMarked
package io.curvefs.cli.importing;

import org.jspecify.annotations.NullMarked;
