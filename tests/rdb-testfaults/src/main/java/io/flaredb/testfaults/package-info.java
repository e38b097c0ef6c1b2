/** Faults that tests inject within one process: broken connections and the files of a crash. */
@NullMarked
package io.flaredb.testfaults;

import org.jspecify.annotations.NullMarked;
