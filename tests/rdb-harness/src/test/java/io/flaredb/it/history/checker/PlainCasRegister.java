package io.flaredb.it.history.checker;

import io.flaredb.it.history.model.CasRegister.Input;
import io.flaredb.it.history.model.CasRegister.Output;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.LongStream;

/**
 * Reference implementation of a CAS key. Unlike the model, it always has a concrete version.
 *
 * @param highestVersion a create may choose any unused version up to this one
 */
record PlainCasRegister(long highestVersion)
        implements ReferenceRegister<PlainCasRegister.Key, Input, Output> {

    /**
     * The state of the key.
     *
     * @param version 0 if the key is absent
     */
    record Key(long version, String value, long highest) {}

    @Override
    public Key initial() {
        return new Key(0, "", 0);
    }

    @Override
    public List<Transition<Key, Output>> transitions(Key key, Input input) {
        List<Transition<Key, Output>> ways = new ArrayList<>(unbatched(key, input));
        if (!(input instanceof Input.Overwrite || input instanceof Input.RangeDelete)) {
            ways.add(
                    new Transition<>(
                            key, new Output.At(key.version()))); // part of a conflicting batch
        }
        return ways;
    }

    private List<Transition<Key, Output>> unbatched(Key key, Input input) {
        return switch (input) {
            case Input.Get get ->
                    only(
                            key,
                            key.version() == 0
                                    ? new Output.Absent()
                                    : new Output.Found(key.version(), key.value()));
            case Input.Put(long expected, String value) when expected == key.version() ->
                    expected == 0
                            ? creates(key, value)
                            : List.of(swapped(key.version() + 1, value));
            case Input.Delete(long expected) when expected == key.version() ->
                    only(new Key(0, "", key.highest()), new Output.Swapped(0));
            case Input.Put put -> only(key, conflict(key));
            case Input.Delete delete -> only(key, conflict(key));
            case Input.Overwrite(String value) ->
                    key.version() == 0
                            ? creates(key, value)
                            : List.of(swapped(key.version() + 1, value));
            case Input.RangeDelete _ -> only(new Key(0, "", key.highest()), new Output.Swapped(0));
        };
    }

    private List<Transition<Key, Output>> creates(Key key, String value) {
        return LongStream.rangeClosed(
                        key.highest() + 1, Math.max(key.highest() + 1, highestVersion))
                .mapToObj(version -> swapped(version, value))
                .toList();
    }

    private static Transition<Key, Output> swapped(long version, String value) {
        return new Transition<>(new Key(version, value, version), new Output.Swapped(version));
    }

    private static Output conflict(Key key) {
        return new Output.Conflict(
                key.version(), key.version() == 0 ? Optional.empty() : Optional.of(key.value()));
    }

    private static List<Transition<Key, Output>> only(Key key, Output output) {
        return List.of(new Transition<>(key, output));
    }
}
