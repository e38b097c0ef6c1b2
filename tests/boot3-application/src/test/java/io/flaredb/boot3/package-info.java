/** Tests the starter and the JUnit extension on Spring Boot 3 and JUnit 5. */
@NullMarked
package io.flaredb.boot3;

import org.jspecify.annotations.NullMarked;
