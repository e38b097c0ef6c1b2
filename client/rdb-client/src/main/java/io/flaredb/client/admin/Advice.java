package io.flaredb.client.admin;

import java.util.List;

/**
 * What an operator should do about one cause of a health check's findings. The wording may change.
 *
 * @param situation the cause, with the addresses of the nodes
 * @param risk what fails now, or would fail next
 * @param steps what to do, the safest first. Commands stand in single quotes.
 * @param guide the path of the guide's section, in the release archive or a checkout
 */
public record Advice(String situation, String risk, List<String> steps, String guide) {
    public Advice {
        steps = List.copyOf(steps);
    }
}
