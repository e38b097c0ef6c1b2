package io.flaredb.it.history.file;

import io.flaredb.it.history.model.RawRegister.Input;
import io.flaredb.it.history.model.RawRegister.Output;
import java.util.List;

/**
 * Text encoding for raw keys. Requests are {@code put =a}, {@code get} and {@code delete};
 * responses are {@code found =a} and {@code done}.
 */
final class RawNotation implements Notation<Input, Output> {
    @Override
    public List<String> input(Input input) {
        return switch (input) {
            case Input.Get get -> List.of("get");
            case Input.Put put -> List.of("put", Notation.word(put.value()));
            case Input.Delete delete -> List.of("delete");
        };
    }

    @Override
    public List<String> output(Output output) {
        return switch (output) {
            case Output.Found found -> List.of("found", Notation.word(found.value()));
            case Output.Done done -> List.of("done");
        };
    }

    @Override
    public Input readInput(List<String> words) {
        return switch (words.getFirst() + " " + words.size()) {
            case "get 1" -> new Input.Get();
            case "put 2" -> new Input.Put(Notation.value(words.get(1)));
            case "delete 1" -> new Input.Delete();
            default -> throw Notation.unreadable(words);
        };
    }

    @Override
    public Output readOutput(List<String> words) {
        return switch (words.getFirst() + " " + words.size()) {
            case "found 2" -> new Output.Found(Notation.optionalValue(words.get(1)));
            case "done 1" -> new Output.Done();
            default -> throw Notation.unreadable(words);
        };
    }
}
