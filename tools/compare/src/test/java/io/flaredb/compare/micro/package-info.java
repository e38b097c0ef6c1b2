/**
 * JMH microbenchmarks of individual components, run by {@code scripts/bench-micro.sh} and not by
 * the test suite. JMH's threads own the benchmark state.
 */
@NullMarked
package io.flaredb.compare.micro;

import org.jspecify.annotations.NullMarked;
