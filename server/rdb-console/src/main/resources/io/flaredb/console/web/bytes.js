// Converts between the API's Base64 and text. Every conversion is lossless.

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const MULTIBYTE = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}/;
const NOT_PLAIN_ASCII = new RegExp(`${MULTIBYTE.source}|[^ -~]|\\\\| $`, "g");
const INVISIBLE = /[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}]/u;

// A binary string has one character per byte, like the result of atob.
const toBinary = (text) => Array.from(encoder.encode(text), (byte) => String.fromCharCode(byte)).join("");
const hexPairs = (binary) => Array.from(binary, (byte) => byte.charCodeAt(0).toString(16).padStart(2, "0"));
const byteOf = (pair) => String.fromCharCode(parseInt(pair, 16));

function decodeUtf8(binary) {
  try {
    return decoder.decode(Uint8Array.from(binary, (byte) => byte.charCodeAt(0)));
  } catch {
    return null;
  }
}

/** Returns one line of text. Invalid UTF-8 and invisible characters, which could disguise a key, become \xNN. */
export function escapeBytes(base64) {
  return atob(base64).replace(NOT_PLAIN_ASCII, (bytes) => {
    if (bytes === "\\") return "\\\\";
    const character = decodeUtf8(bytes);
    return character === null || INVISIBLE.test(character) ? `\\x${hexPairs(bytes).join("\\x")}` : character;
  });
}

/** Reverses escapeBytes. A backslash that starts no escape stands for itself. */
export function unescapeBytes(text = "") {
  return btoa(toBinary(text).replace(/\\\\|\\x([0-9a-fA-F]{2})/g, (_, pair) => (pair ? byteOf(pair) : "\\")));
}

export const isTruncated = (excerpt) => atob(excerpt.start).length < excerpt.sizeBytes;

/** Returns a value as text, or null if it has invalid UTF-8 or control characters other than tabs and line ends. */
export function toText(excerpt) {
  const binary = atob(excerpt.start);
  const text = decodeUtf8(isTruncated(excerpt) ? binary.replace(/[\xc2-\xf4][\x80-\xbf]{0,2}$/, "") : binary);
  return text === null || /[\x00-\x08\x0b\x0c\x0e-\x1f\x7f]/.test(text) ? null : text;
}

/** Returns a value as text, including any control characters, or null if it is not valid UTF-8. */
export const toUtf8 = (excerpt) => decodeUtf8(atob(excerpt.start));

export const fromText = (text) => btoa(toBinary(text));

export const toHex = (excerpt) => hexPairs(atob(excerpt.start)).join(" ");

export function fromHex(text) {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) throw new Error("The value must be pairs of hexadecimal digits");
  return btoa(digits.replace(/../g, byteOf));
}
