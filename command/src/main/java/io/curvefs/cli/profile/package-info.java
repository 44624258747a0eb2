/** The {@code profile} command, which summarizes access logs. */
@NullMarked
package io.curvefs.cli.profile;

import org.jspecify.annotations.NullMarked;
