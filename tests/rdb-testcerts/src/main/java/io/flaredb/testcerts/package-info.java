/** Certificates for the tests of all modules. */
@NullMarked
package io.flaredb.testcerts;

import org.jspecify.annotations.NullMarked;
