/** History file formats and the command that checks such files. Single-threaded. */
@NullMarked
package io.flaredb.it.history.file;

import org.jspecify.annotations.NullMarked;
