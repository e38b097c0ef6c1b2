// Formats JSON for reading. Only the whitespace between tokens changes. JSON.stringify would round large numbers,
// drop duplicate keys, reorder numeric keys and rewrite escapes.

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;
/** Bounds the indentation, which would otherwise grow with the square of the size. */
const MAX_DEPTH = 32;

/** Returns an object or an array with indentation, or null for any other text. */
export function formatJson(text) {
  if (!/^\s*[{[]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  let formatted = "";
  const newline = () => `\n${"  ".repeat(depth)}`;
  for (const [token] of text.matchAll(TOKEN)) {
    if (token === "{" || token === "[") {
      if (++depth > MAX_DEPTH) return null;
      formatted += token + newline();
    } else if (token === "}" || token === "]") {
      depth--;
      formatted += newline() + token;
    } else if (token === ",") {
      formatted += token + newline();
    } else if (token === ":") {
      formatted += ": ";
    } else {
      formatted += token.startsWith('"') ? token : token.replace(/\s/g, "");
    }
  }
  return formatted;
}
