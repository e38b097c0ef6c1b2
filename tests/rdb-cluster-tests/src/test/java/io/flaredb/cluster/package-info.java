/**
 * Tests of the client, the stores and the placement driver together. The servers run in the test's
 * process and communicate over loopback.
 */
@NullMarked
package io.flaredb.cluster;

import org.jspecify.annotations.NullMarked;
