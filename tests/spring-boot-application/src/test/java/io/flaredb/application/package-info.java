/** Tests the starter and the JUnit extension with the dependency versions that Spring Boot selects. */
@NullMarked
package io.flaredb.application;

import org.jspecify.annotations.NullMarked;
