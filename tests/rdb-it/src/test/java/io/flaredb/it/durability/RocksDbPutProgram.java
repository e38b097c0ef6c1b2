package io.flaredb.it.durability;

import java.nio.charset.StandardCharsets;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteOptions;

/** A helper program that writes to plain RocksDB and prints the index of each completed put. */
final class RocksDbPutProgram {
    private RocksDbPutProgram() {}

    /**
     * Writes until the process is killed or its standard output is closed.
     *
     * @param args the database directory, and whether to sync each put
     */
    @SuppressWarnings("SystemOut") // the test reads this output
    public static void main(String[] args) throws RocksDBException {
        try (Options options = new Options().setCreateIfMissing(true);
                RocksDB db = RocksDB.open(options, args[0]);
                WriteOptions write = new WriteOptions().setSync(Boolean.parseBoolean(args[1]))) {
            for (int i = 0; !System.out.checkError(); i++) {
                byte[] number = Integer.toString(i).getBytes(StandardCharsets.US_ASCII);
                db.put(write, number, number);
                System.out.println(i);
            }
        }
    }
}
