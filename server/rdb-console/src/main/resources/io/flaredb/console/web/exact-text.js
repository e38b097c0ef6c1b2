// A text area that keeps line ends. The browser's own turns each CRLF and CR into LF, so this component keeps the exact
// text beside it, and repeats each edit there.
import { html, useRef } from "./preact.js";

const LINE_END = /\r\n|\r|\n/g;
const LINE_END_NAMES = { "\r\n": "CRLF", "\r": "CR", "\n": "LF" };
const MAX_EARLIER_TEXTS = 200;

/**
 * Returns text as a text area shows it.
 * @param {string} text
 */
export const displayed = (text) => text.replace(LINE_END, "\n");

/**
 * Returns the names of the line ends that a text has.
 * @param {string} text
 */
export const lineEndsOf = (text) => [...new Set(text.match(LINE_END))].map((end) => LINE_END_NAMES[end]);

/**
 * Converts a position in the displayed text to one in the exact text.
 * @param {string} text
 * @param {number} position
 */
function exactPosition(text, position) {
  let index = 0;
  for (let count = 0; count < position; count++) index += text.startsWith("\r\n", index) ? 2 : 1;
  return index;
}

/**
 * Returns the exact text after an edit.
 * @param {string} text the exact text before the edit
 * @param {HTMLTextAreaElement} area shows the result, with the caret after the inserted text
 * @param {string | undefined} transferred the exact text that was pasted or dropped
 * @param {string} defaultEnd the line end for a text that has none
 */
function applyEdit(text, { value, selectionEnd }, transferred, defaultEnd) {
  const before = displayed(text);
  const maxSuffix = Math.min(before.length, value.length - selectionEnd);
  let suffix = 0;
  while (suffix < maxSuffix && before.at(-1 - suffix) === value.at(-1 - suffix)) suffix++;
  const end = value.length - suffix;
  const exact = transferred && value.endsWith(displayed(transferred), end) ? transferred : "";
  const maxPrefix = Math.min(before.length - suffix, end - displayed(exact).length);
  let prefix = 0;
  while (prefix < maxPrefix && before[prefix] === value[prefix]) prefix++;

  const head = text.slice(0, exactPosition(text, prefix));
  const tail = text.slice(exactPosition(text, before.length - suffix));
  const typed = value.slice(prefix, end - displayed(exact).length);
  const joinWith = (/** @type {string} */ lineEnd) => head + typed.replaceAll("\n", lineEnd) + exact + tail;
  const result = joinWith(tail.match(LINE_END)?.[0] ?? head.match(LINE_END)?.at(-1) ?? defaultEnd);
  // A CR before an LF would merge two lines, which CRLF never does.
  return displayed(result) === value ? result : joinWith("\r\n");
}

/**
 * @param {object} props
 * @param {string} props.text
 * @param {boolean} props.readOnly
 * @param {(text: string) => void} props.onChange
 */
export function ExactTextArea({ text, readOnly, onChange }) {
  /** The texts that the user can return to, by undoing or by typing, oldest first. The first one always stays. */
  const earlier = useRef([text]).current;
  const current = useRef(text);
  const transfer = useRef(/** @type {string | undefined} */ (undefined));
  current.current = text;

  /** @param {InputEvent & {target: HTMLTextAreaElement}} event */
  function onInput({ target, inputType = "", data }) {
    const before = current.current;
    const transferred = /^insertFrom/.test(inputType) ? transfer.current : data?.includes("\r") ? data : undefined;
    const isRestored = (/** @type {string} */ other) => other !== before && displayed(other) === target.value;
    const mayRestore = !transferred && (inputType.startsWith("history") || displayed(before) !== target.value);
    const defaultEnd = earlier[0].match(LINE_END)?.[0] ?? "\n";
    current.current =
      (mayRestore ? earlier.findLast(isRestored) : undefined) ?? applyEdit(before, target, transferred, defaultEnd);
    if (earlier.push(current.current) > MAX_EARLIER_TEXTS) earlier.splice(1, 1);
    onChange(current.current);
  }

  /** @param {ClipboardEvent & {target: HTMLTextAreaElement}} event */
  function copy(event) {
    const { selectionStart, selectionEnd } = event.target;
    const selected = text.slice(exactPosition(text, selectionStart), exactPosition(text, selectionEnd));
    if (!selected.includes("\r")) return;
    event.clipboardData?.setData("text/plain", selected);
    event.preventDefault();
    // No other way to delete the selection can be undone.
    if (event.type === "cut") document.execCommand("delete");
  }

  /** @param {ClipboardEvent & DragEvent} event */
  function receive(event) {
    transfer.current = (event.clipboardData ?? event.dataTransfer)?.getData("text/plain");
  }

  return html`
    <textarea
      rows="8" spellcheck=${false} readonly=${readOnly} value=${displayed(text)}
      onInput=${onInput} onCopy=${copy} onCut=${copy} onPaste=${receive} onDrop=${receive}
    />`;
}
