/** Code that the commands share: argument parsing, help and error messages. */
@NullMarked
package io.curvefs.cli.support;

import org.jspecify.annotations.NullMarked;
