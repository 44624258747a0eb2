/** The samples of a mount's activity that commands read. */
@NullMarked
package io.curvefs.client.control.activity;

import org.jspecify.annotations.NullMarked;
