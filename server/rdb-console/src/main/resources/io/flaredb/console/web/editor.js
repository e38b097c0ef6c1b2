// The dialog that shows, creates, edits and deletes a key. Every write is a compare-and-swap.
import { html, useMemo, useRef, useState } from "./preact.js";
import { call, useQuery } from "./api.js";
import { fromHex, fromText, isTruncated, toHex, toText, toUtf8, unescapeBytes } from "./bytes.js";
import { Dialog, Empty, ErrorNotice, Facts, LeaseLink, Loaded, Toggle } from "./components.js";
import { duration, integer, size } from "./format.js";
import { formatJson } from "./json.js";
import { etcdSpace } from "./route.js";

const MAX_VALUE_BYTES = 64 * 1024;
const ABSENT = "0";
const NEW_KEY = { version: ABSENT, value: { start: "", sizeBytes: 0 }, writable: true };

function draftOf(value) {
  const text = toText(value);
  return { hex: text === null, text: text ?? toHex(value) };
}

function valueOf(draft) {
  const start = draft.hex ? fromHex(draft.text) : fromText(draft.text);
  const sizeBytes = atob(start).length;
  if (sizeBytes > MAX_VALUE_BYTES) {
    throw new Error(`The value is ${integer(sizeBytes)} bytes; the console's maximum is ${integer(MAX_VALUE_BYTES)}`);
  }
  return { start, sizeBytes };
}

function Conflict({ current: { version, value }, onAccept }) {
  const absent = version === ABSENT;
  return html`
    <div class="notice warn stack" role="alert">
      <p>
        <strong>Conflict: nothing was written. </strong>
        ${absent ? "The key has been deleted." : `The key is now at version ${version}, with this value:`}
      </p>
      ${value && html`<pre tabindex="0">${draftOf(value).text}${isTruncated(value) && "…"}</pre>`}
      <p>
        <button type="button" onClick=${onAccept}>
          ${absent ? "Continue as a new key" : `Continue from version ${version}`}
        </button>
      </p>
    </div>`;
}

/** Returns a draft as formatted JSON, or null. The result is only displayed, and never saved. */
function formatDraft(draft) {
  try {
    return formatJson(draft.hex ? (toUtf8(valueOf(draft)) ?? "") : draft.text);
  } catch {
    return null; // Saving reports the invalid hexadecimal digits.
  }
}

function ValueField({ draft, readOnly, onChange, onError }) {
  const json = useMemo(() => formatDraft(draft), [draft]);
  const [formatted, setFormatted] = useState(json !== null);
  function convert(hex) {
    try {
      const value = valueOf(draft);
      const text = hex ? toHex(value) : toText(value);
      if (text === null) throw new Error("The value has invalid UTF-8 or control characters, so it has no text form");
      onChange({ hex, text });
    } catch (error) {
      onError(error);
    }
  }
  const type = (event) => onChange({ ...draft, text: event.target.value });
  const editor = html`
    <label>
      Value
      <textarea rows="8" spellcheck=${false} readonly=${readOnly} value=${draft.text} onInput=${type} />
    </label>`;
  const hint = `Clear the box to ${readOnly ? "see" : "edit"} the exact value. Formatting is never saved.`;
  return html`
    ${formatted ? html`<pre class="json" tabindex="0" role="group" aria-label="Formatted value">${json}</pre>` : editor}
    <div class="toolbar">
      ${!formatted && html`<${Toggle} label="Hexadecimal" checked=${draft.hex} onChange=${convert} />`}
      ${json !== null && html`<${Toggle} label="Format JSON" checked=${formatted} onChange=${setFormatted} />`}
      ${formatted && html`<small>${hint}</small>`}
    </div>`;
}

function DeleteButton({ disabled, onDelete }) {
  const [confirming, setConfirming] = useState(false);
  // The second click of a double click is not a confirmation.
  const click = (event) => (confirming ? event.detail < 2 && onDelete() : setConfirming(true));
  return html`
    <button type="button" class="danger" disabled=${disabled} onClick=${click} onBlur=${() => setConfirming(false)}>
      ${confirming ? "Confirm deletion" : "Delete"}
    </button>`;
}

function Editor({ name, entry, onDone }) {
  const [key, setKey] = useState(name);
  const [base, setBase] = useState(entry);
  const [draft, setDraft] = useState(() => draftOf(entry.value));
  const [ttl, setTtl] = useState("");
  const [{ busy, error, conflict }, setOutcome] = useState({});
  const form = useRef();
  const exists = base.version !== ABSENT;
  const truncated = isTruncated(entry.value);
  const editable = entry.writable && !truncated;
  const blocked = Boolean(busy || conflict);
  const fail = (error) => setOutcome({ error });

  /** The user may have closed the dialog during a slow write, and must still learn of its failure. */
  function report(outcome, message) {
    if (form.current) setOutcome(outcome);
    else alert(`${key}\n${message}`);
  }
  async function write(operation, fields = () => ({})) {
    setOutcome({ busy: true });
    try {
      const result = await call(operation, { key: unescapeBytes(key), version: base.version, ...fields() });
      if (!result.conflict) {
        if (form.current) onDone();
      } else {
        report({ conflict: result }, "Conflict: nothing was written");
      }
    } catch (error) {
      report({ error }, error.message);
    }
  }
  function save(event) {
    event.preventDefault();
    if (editable) write("put", () => ({ value: valueOf(draft).start, ttlSeconds: ttl ? Number(ttl) : null }));
  }
  function startFrom(state) {
    setBase(state);
    setOutcome({});
  }
  function rename(event) {
    setKey(event.target.value);
    startFrom(NEW_KEY);
  }
  const facts = {
    Version: exists && base.version,
    "Create revision": base.createRevision,
    "Mod revision": base.modRevision,
    Size: base !== NEW_KEY && base.value && size(base.value.sizeBytes),
    "Expires in": base.ttl !== undefined && duration(base.ttl),
    "Attached to": base.lease && html`<${LeaseLink} id=${base.lease} />`,
  };
  const ttlHint = exists ? "Unchanged; 0 removes the TTL or lease" : "None";
  const ttlField = html`
    <label>
      TTL in seconds
      <input type="number" min="0" placeholder=${ttlHint} onInput=${(event) => setTtl(event.target.value)} />
    </label>`;
  return html`
    <form class="stack" ref=${form} onSubmit=${save}>
      <label>Key<input name="key" required readonly=${entry !== NEW_KEY} value=${key} onInput=${rename} /></label>
      <${Facts} items=${facts} />
      ${truncated && html`<p class="notice">Only the first 64 KiB are shown. Use the CLI to read or change it.</p>`}
      <${ValueField} draft=${draft} readOnly=${!editable} onChange=${setDraft} onError=${fail} />
      ${editable && ttlField}
      ${conflict && html`<${Conflict} current=${conflict} onAccept=${() => startFrom(conflict)} />`}
      <${ErrorNotice} error=${error}>
        ${(error?.status === 0 || error?.status >= 500) && "Check the key: the write may have been applied."}
      <//>
      <div class="toolbar">
        ${editable && html`<button class="primary" disabled=${blocked}>${exists ? "Save" : "Create"}</button>`}
        ${entry.writable && exists && html`<${DeleteButton} disabled=${blocked} onDelete=${() => write("delete")} />`}
        ${!entry.writable && html`<small>This key is read-only here.</small>`}
      </div>
    </form>`;
}

function ExistingKey({ name, raw, onDone }) {
  const query = useQuery("get", { raw, etcd: etcdSpace(), key: unescapeBytes(name) });
  const content = (entry) =>
    entry ? html`<${Editor} name=${name} entry=${entry} onDone=${onDone} />` : html`<${Empty}>No such key.<//>`;
  return html`<${Loaded} query=${query}>${content}<//>`;
}

/** Without a `name`, the dialog creates a key. */
export const KeyDialog = ({ name, prefix = "", raw, onClose }) => html`
  <${Dialog} title=${name ? "Key details" : "New key"} onClose=${onClose}>
    ${
      name
        ? html`<${ExistingKey} name=${name} raw=${raw} onDone=${onClose} />`
        : html`<${Editor} name=${prefix} entry=${NEW_KEY} onDone=${onClose} />`
    }
  <//>`;
