/** Tests the starter and the JUnit extension with the library versions that Spring Boot selects. */
@NullMarked
package io.flaredb.application;

import org.jspecify.annotations.NullMarked;
