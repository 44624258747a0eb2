/**
 * Runs users' workflows under failures and settings, through real mounts, and judges each by its
 * user's own check. It must not know how a mount journals, marks or commits data.
 *
 * <p>A workflow is a row in {@code workflows/workflows.py}, a failure a constant of {@code
 * Failure}, and a setting one of {@code Setting}.
 */
package io.curvefs.e2e.workflows;
