// The field in which a value is read and edited: as text, in hexadecimal, or as formatted JSON.
import { html, useMemo, useState } from "./preact.js";
import { fromHex, fromText, toHex, toText, toUtf8 } from "./bytes.js";
import { ErrorNotice, Toggle } from "./components.js";
import { ExactTextArea, lineEndsOf } from "./exact-text.js";
import { formatJson } from "./json.js";

/** @typedef {{start: string, sizeBytes: number}} Excerpt The first bytes of a value in Base64, and its size. */
/** @typedef {{hex: boolean, text: string}} Content What the field contains. */

/**
 * @param {Excerpt} value
 * @returns {Content}
 */
export function contentOf(value) {
  const text = toText(value);
  return { hex: text === null, text: text ?? toHex(value) };
}

/**
 * Throws an error for invalid hexadecimal digits.
 * @param {Content} content
 * @returns {Excerpt}
 */
export function valueOf({ hex, text }) {
  const start = hex ? fromHex(text) : fromText(text);
  return { start, sizeBytes: atob(start).length };
}

/**
 * Returns the content as formatted JSON, or null. The result is only displayed, and never saved.
 * @param {Content} content
 */
function format(content) {
  try {
    return formatJson(content.hex ? (toUtf8(valueOf(content)) ?? "") : content.text);
  } catch {
    return null; // Saving reports the invalid hexadecimal digits.
  }
}

/**
 * Names what a text area does not show.
 * @param {string} text
 */
function invisibleParts(text) {
  const lineEnds = text.includes("\r") && `Line ends: ${lineEndsOf(text).join(", ")}.`;
  return [lineEnds, text.startsWith("\ufeff") && "Starts with a byte order mark."].filter(Boolean).join(" ");
}

/**
 * @param {object} props
 * @param {Content} props.content
 * @param {boolean} props.isEdited whether the field opens with the user's own text
 * @param {boolean} props.readOnly
 * @param {(content: Content) => void} props.onChange
 */
export function ValueField({ content, isEdited, readOnly, onChange }) {
  const json = useMemo(() => format(content), [content]);
  const [formatted, setFormatted] = useState(json !== null && !isEdited);
  const [error, setError] = useState(/** @type {Error | null} */ (null));
  /** @param {Content} changed */
  function change(changed) {
    setError(null);
    onChange(changed);
  }
  /** @param {boolean} hex */
  function convert(hex) {
    try {
      const value = valueOf(content);
      const text = hex ? toHex(value) : toText(value);
      if (text === null) throw new Error("The value has invalid UTF-8 or control characters, so it has no text form");
      change({ hex, text });
    } catch (error) {
      setError(error);
    }
  }
  const type = (/** @type {string} */ text) => change({ ...content, text });
  const editor = html`
    <label>
      Value
      <${ExactTextArea} key=${content.hex} text=${content.text} readOnly=${readOnly} onChange=${type} />
    </label>`;
  const hint = `Clear the box to ${readOnly ? "see" : "edit"} the exact value. Formatting is never saved.`;
  return html`
    ${formatted ? html`<pre class="json" tabindex="0" role="group" aria-label="Formatted value">${json}</pre>` : editor}
    <div class="toolbar">
      ${!formatted && html`<${Toggle} label="Hexadecimal" checked=${content.hex} onChange=${convert} />`}
      ${json !== null && html`<${Toggle} label="Format JSON" checked=${formatted} onChange=${setFormatted} />`}
      <small>${formatted ? hint : !content.hex && invisibleParts(content.text)}</small>
    </div>
    <${ErrorNotice} error=${error} />`;
}
