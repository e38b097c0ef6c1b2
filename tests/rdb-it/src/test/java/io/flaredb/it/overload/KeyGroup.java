package io.flaredb.it.overload;

/** Keys with a common prefix that are expensive in one way. Both APIs have each group. */
enum KeyGroup {
    /** Values of the maximum size, which together exceed the heap. */
    LARGE_VALUES(150, 420),
    /** Keys of about the maximum length. Those of the etcd API exceed the heap. */
    LONG_KEYS(20_000, 34_000),
    /** Keys whose past values exceed the heap. */
    REWRITTEN(4, 4),
    DELETED(50_000, 50_000),
    /** Keys of one lease. */
    LEASED(50_000, 50_000),
    /** Initially absent. Takes the writes while the other groups must stay intact. */
    SCRATCH(10_000, 10_000);

    static final String USER_PREFIX = "app/";

    /** The APIs, with the sizes of their long keys and large values. */
    enum Api {
        NATIVE(4_096, 4 << 20),
        ETCD(16_384, 1_400_000);

        final int keyBytes;
        final int valueBytes;

        Api(int keyBytes, int valueBytes) {
            this.keyBytes = keyBytes;
            this.valueBytes = valueBytes;
        }
    }

    private final int nativeKeys;
    private final int etcdKeys;

    KeyGroup(int nativeKeys, int etcdKeys) {
        this.nativeKeys = nativeKeys;
        this.etcdKeys = etcdKeys;
    }

    int size(Api api) {
        return api == Api.NATIVE ? nativeKeys : etcdKeys;
    }

    String prefix() {
        return USER_PREFIX + name() + "/";
    }

    /** Returns a short bound that precedes the key with this index. */
    String bound(int index) {
        return prefix() + (100_000 + index);
    }

    String key(Api api, int index) {
        return this == LONG_KEYS
                ? bound(index) + "k".repeat(api.keyBytes - bound(index).length())
                : bound(index);
    }
}
