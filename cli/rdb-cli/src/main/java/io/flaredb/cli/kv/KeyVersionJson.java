package io.flaredb.cli.kv;

import io.flaredb.bytes.Bytes;
import io.flaredb.cli.output.Uint64;

/** The JSON form of a CAS key and its version. */
record KeyVersionJson(Bytes key, Uint64 version) {}
