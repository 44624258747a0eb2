/**
 * Black-box tests of consistency under faults. Worker processes (consistency/worker.py in the test
 * resources) use real mounts and record a history, which the checks compare with the documented
 * guarantees. Nothing here depends on how the client or the metaservers work.
 */
package io.curvefs.e2e.consistency;
