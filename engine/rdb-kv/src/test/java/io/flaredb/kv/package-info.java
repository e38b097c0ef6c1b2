@NullMarked
package io.flaredb.kv;

import org.jspecify.annotations.NullMarked;
