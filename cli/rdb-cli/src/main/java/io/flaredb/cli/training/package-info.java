/** The workload that trains the JVM's ahead-of-time cache. */
@NullMarked
package io.flaredb.cli.training;

import org.jspecify.annotations.NullMarked;
