// The dialog that shows, creates, edits and deletes a key.
import { html, useEffect, useRef, useState } from "./preact.js";
import { POLL_MS, call, useLoader } from "./api.js";
import { isTruncated, unescapeBytes } from "./bytes.js";
import { Empty, Facts, LeaseLink, Loaded } from "./components.js";
import { Confirmation, Dialog, FailureNotice, describeFailure, failureOf } from "./dialog.js";
import { drafts } from "./drafts.js";
import { displayed } from "./exact-text.js";
import { Countdown, liveLeases } from "./expiry.js";
import { integer, size } from "./format.js";
import { link } from "./route.js";
import { inSpace } from "./spaces.js";
import { ValueField, contentOf, valueOf } from "./value-field.js";

/** @import { Failure } from "./dialog.js" */
/** @import { DraftId } from "./drafts.js" */
/** @import { Content, Excerpt } from "./value-field.js" */

/**
 * @typedef {object} Entry The state of a key. An absent key has the expiry that it gets when it is created again.
 * @property {boolean} exists
 * @property {string} version
 * @property {Excerpt} value
 * @property {boolean} writable
 * @property {number} [ttl] the milliseconds that remained when the key was read
 * @property {number} [deadline] when the TTL ends, by the page's clock
 * @property {string} [lease]
 * @property {number} [leaseTtl] unknown to a user who may not inspect the lease
 * @property {boolean} [ofLock]
 * @property {"deleted" | "ttl" | "lease"} [endedBy] why a key that the user was editing is absent
 * @property {string} [createRevision]
 * @property {string} [modRevision]
 *
 * @typedef {object} Draft The state of the editor.
 * @property {Entry} opened the key when the editor opened
 * @property {Entry} base the state that a write expects
 * @property {string} key
 * @property {Content} content
 * @property {string} ttl as typed; empty to keep the expiry
 * @property {Entry} [conflict] the key's state, if it is no longer the base
 * @property {Failure} [failure]
 */

const MAX_VALUE_BYTES = 64 * 1024;
/** A longer key does not fit into its field. */
const LONG_KEY = 70;
/** @type {Entry} */
const ABSENT = { exists: false, version: "0", value: { start: "", sizeBytes: 0 }, writable: true };

const LOCK_WARNING =
  "This key belongs to a lock or an election. If you change or delete it, its holder loses the lock or the " +
  "leadership and stops its work, or a waiter loses its place.";
const LEASE_WARNING =
  "This key is attached to a lease, so it may be the registration of a running process, which may stop maintaining " +
  "it or create it again.";
const ENDINGS = {
  deleted: "The key has been deleted.",
  ttl: "The key has expired.",
  lease: "The key has expired, because its lease has ended.",
};

/**
 * @param {string} space
 * @param {string} key
 * @returns {Promise<Entry>}
 */
async function readKey(space, key) {
  const sentAt = Date.now();
  const row = await call("get", { ...inSpace(space), key: unescapeBytes(key) });
  if (!row) return ABSENT;
  // The lease's TTL cannot be read after the lease has ended.
  const leases = row.lease && row.writable ? await liveLeases([row.lease]).catch(() => null) : null;
  const deadline = row.ttl === undefined ? undefined : sentAt + row.ttl;
  return { ...row, exists: true, deadline, leaseTtl: leases?.get(row.lease)?.ttl };
}

/**
 * Returns the state of a key that has disappeared, with the reason and with the expiry that it had.
 * @param {Entry} base
 * @returns {Promise<Entry>}
 */
async function afterDisappearance({ ttl, deadline = Infinity, lease, leaseTtl, ofLock }) {
  if (!lease) return { ...ABSENT, ttl, endedBy: Date.now() >= deadline ? "ttl" : "deleted" };
  return (await liveLeases([lease])).has(lease)
    ? { ...ABSENT, ofLock, lease, leaseTtl, endedBy: "deleted" }
    : { ...ABSENT, ofLock, ttl: leaseTtl, endedBy: "lease" };
}

/**
 * @param {Content} content
 * @param {Excerpt} value
 */
function hasValue(content, value) {
  try {
    return !isTruncated(value) && valueOf(content).start === value.start;
  } catch {
    return false; // invalid hexadecimal digits
  }
}

/** A field of type number would drop the letters of "1h" without a word, and the key would expire after a second. */
const TTL_SYNTAX = String.raw` *(\d+ *|(\d+ *([dDhHsS]|min|m) *)+)`;
const SECONDS_PER_UNIT = new Map(Object.entries({ d: 86_400, h: 3_600, m: 60 }));

/**
 * Returns the seconds of a TTL such as "90" or "1h30m", or NaN.
 * @param {string} ttl
 */
function secondsOf(ttl) {
  if (!new RegExp(`^${TTL_SYNTAX}$`).test(ttl)) return NaN;
  const parts = [...ttl.toLowerCase().matchAll(/(\d+) *([dhm]?)/g)];
  return parts.reduce((sum, [, count, unit]) => sum + Number(count) * (SECONDS_PER_UNIT.get(unit) ?? 1), 0);
}

/**
 * Returns whether saving would change the key.
 * @param {Draft} draft
 */
function changesKey({ base, content, ttl }) {
  const changesExpiry = ttl !== "" && (secondsOf(ttl) !== 0 || base.ttl !== undefined || Boolean(base.lease));
  return !base.exists || changesExpiry || !hasValue(content, base.value);
}

/**
 * Returns whether closing the editor would lose something.
 * @param {Draft} draft
 * @param {string} initialKey
 */
function isUnsaved(draft, initialKey) {
  const { opened, base, key, content, ttl } = draft;
  if (!opened.writable || isTruncated(opened.value)) return false;
  return opened.exists || base.exists ? changesKey(draft) : key !== initialKey || content.text !== "" || ttl !== "";
}

/** @param {Entry} entry */
function warningFor({ exists, lease, ofLock }) {
  if (exists) return ofLock ? LOCK_WARNING : lease && LEASE_WARNING;
  return ofLock && "This was the key of a lock or an election. No client can acquire it while the new key exists.";
}

/**
 * Sends a write, and returns the key's state if there is a conflict.
 * @param {"put" | "delete"} operation
 * @param {string} space
 * @param {Draft} draft
 * @returns {Promise<Entry | undefined>}
 */
async function write(operation, space, { base, key, content, ttl }) {
  const value = operation === "put" ? valueOf(content) : undefined;
  if (value && value.sizeBytes > MAX_VALUE_BYTES) {
    const sizes = `${integer(value.sizeBytes)} bytes; the console's maximum is ${integer(MAX_VALUE_BYTES)}`;
    throw new Error(`The value is ${sizes}`);
  }
  if (space === "raw" && !base.exists) {
    // A user may write keys that it may not read.
    const current = await readKey(space, key).catch((error) => {
      if (error.status === 403) return ABSENT;
      throw new Error(error.message);
    });
    if (current.exists) return current;
  }
  const result = await call(operation, {
    ...inSpace(space),
    key: unescapeBytes(key),
    version: base.version,
    value: value?.start,
    ttlSeconds: ttl === "" ? null : secondsOf(ttl),
    lease: base.exists ? null : base.lease,
  });
  if (!result.conflict) return undefined;
  if (result.version === ABSENT.version) {
    return afterDisappearance(base).catch(() => ({ ...base, ...ABSENT }));
  }
  // The response lacks the expiry, and the key may now be that of a lock.
  const reported = { ...ABSENT, exists: true, version: result.version, value: result.value ?? ABSENT.value };
  const current = await readKey(space, key).catch(() => ({ ...base, ...reported }));
  return current.exists ? current : reported;
}

/**
 * Reports when a key that can expire disappears during the edit.
 * @param {string} space
 * @param {Draft} draft
 * @param {boolean} enabled
 * @param {(conflict: Entry) => void} onDisappearance
 */
function useDisappearance(space, { key, base }, enabled, onDisappearance) {
  useEffect(() => {
    if (!enabled || !base.exists || (base.ttl === undefined && !base.lease)) return undefined;
    let active = true;
    let timer = setTimeout(check, POLL_MS);
    async function check() {
      try {
        if (!document.hidden && !(await call("get", { ...inSpace(space), key: unescapeBytes(key) }))) {
          const conflict = await afterDisappearance(base);
          if (active) onDisappearance(conflict);
        }
      } catch {
        // Saving reports an error that persists.
      }
      if (active) timer = setTimeout(check, POLL_MS);
    }
    return () => {
      active = false;
      clearTimeout(timer);
    };
  }, [base, enabled]);
}

/** @param {{current: Entry, raw: boolean, content: Content, onAccept: () => void}} props */
function Conflict({ current, raw, content, onAccept }) {
  const { exists, version, value, endedBy = "deleted" } = current;
  const state = raw ? "The key already exists" : `The key is now at version ${version}`;
  const accept = raw ? "Continue with the existing key" : `Continue from version ${version}`;
  return html`
    <div class="notice warn stack" role="alert">
      <p>
        <strong>${exists ? "Conflict: nothing was written." : ENDINGS[endedBy]} </strong>
        ${exists ? `${state}, with ${hasValue(content, value) ? "your" : "this"} value:` : "Nothing was written."}
        ${!exists && current.ttl !== undefined && " The new key gets a TTL again."}
        ${!exists && current.lease && " The new key is attached to the same lease."}
      </p>
      ${exists && html`<pre tabindex="0">${displayed(contentOf(value).text)}${isTruncated(value) && "…"}</pre>`}
      <p><button type="button" onClick=${onAccept}>${exists ? accept : "Continue as a new key"}</button></p>
    </div>`;
}

/** @param {{entry: Entry, raw: boolean}} props */
function EntryFacts({ entry, raw }) {
  const items = {
    Version: entry.exists && !raw && entry.version,
    "Create revision": entry.createRevision,
    "Mod revision": entry.modRevision,
    Size: entry.exists && size(entry.value.sizeBytes),
    "Expires in": entry.exists && entry.deadline && html`<${Countdown} deadline=${entry.deadline} />`,
    "Attached to": entry.lease && html`<${LeaseLink} id=${entry.lease} />`,
  };
  return html`<${Facts} items=${items} />`;
}

/** @param {{draft: Draft, onChange: (ttl: string) => void}} props */
function TtlField({ draft: { base, ttl }, onChange }) {
  // The successor of a key that expired must not be permanent by accident.
  const required = base.endedBy === "lease" || (!base.exists && base.ttl !== undefined);
  const keeps = base.exists || base.lease;
  const hint = required ? "Required; 0 for no expiry" : keeps ? "Unchanged; 0 removes the TTL or lease" : "None";
  const type = (/** @type {{target: HTMLInputElement}} */ event) => onChange(event.target.value);
  return html`
    <label>
      TTL, in seconds or such as 1h30m
      <input
        name="ttl" pattern=${TTL_SYNTAX} title="Whole seconds, or whole numbers with the units d, h, m and s"
        required=${required} placeholder=${hint} value=${ttl} onInput=${type}
      />
    </label>`;
}

/**
 * @param {object} props
 * @param {DraftId} props.id
 * @param {string} props.space
 * @param {string} props.initialKey
 * @param {Entry} props.entry
 * @param {string | null} props.question what the user must confirm: "discard", "put" or "delete"
 * @param {(question: string | null) => void} props.ask
 * @param {() => void} props.onDone
 */
function Editor({ id, space, initialKey, entry, question, ask, onDone }) {
  const [draft, setDraft] = useState(
    /** @returns {Draft} */
    () => drafts.get(id) ?? { opened: entry, base: entry, key: initialKey, content: contentOf(entry.value), ttl: "" },
  );
  const [isResumed] = useState(() => Boolean(drafts.get(id)));
  const [busy, setBusy] = useState(false);
  const latest = useRef(draft);
  const form = useRef(null);
  const { opened, base, key, content, conflict, failure } = draft;
  const raw = space === "raw";
  const truncated = isTruncated(opened.value);
  const editable = opened.writable && !truncated;
  const warning = opened.writable && warningFor(base);

  /** @param {Partial<Draft>} changes */
  function update(changes) {
    latest.current = { ...latest.current, ...changes };
    if (isUnsaved(latest.current, initialKey)) drafts.keep(id, latest.current);
    else drafts.discard(id);
    setDraft(latest.current);
  }
  /** @param {Partial<Draft>} changes */
  function edit(changes) {
    ask(null);
    update(changes);
  }
  useDisappearance(space, draft, editable && !busy && !conflict, (conflict) => update({ conflict }));

  /** @param {"put" | "delete"} operation */
  async function submit(operation) {
    const action = operation === "put" ? "saving" : "deleting";
    edit({ conflict: undefined, failure: undefined });
    setBusy(true);
    const sent = latest.current;
    /** @type {Partial<Draft>} */
    const outcome = await write(operation, space, sent).then(
      (conflict) => ({ conflict }),
      (error) => ({ failure: failureOf(action, error) }),
    );
    setBusy(false);
    if (!outcome.conflict && !outcome.failure) {
      if (drafts.get(id) === sent) drafts.discard(id);
      if (form.current) onDone();
    } else if (form.current && (drafts.get(id) || !outcome.failure?.endsSession)) {
      update(outcome);
    } else {
      // The user has left the dialog during a slow write, or the sign-in page replaces it.
      if (drafts.get(id) === sent) drafts.keep(id, { ...sent, ...outcome });
      const message = outcome.failure ? describeFailure(outcome.failure) : "Conflict: nothing was written.";
      alert(`${key}\n${message}`);
    }
  }
  /** @param {SubmitEvent} event */
  function save(event) {
    event.preventDefault();
    if (!editable || busy) return;
    // After an unknown outcome, a raw key may no longer have the value that the editor has read.
    if (!conflict && !changesKey(draft) && !(raw && failure?.unknown)) onDone();
    else if (base.exists && warning && !conflict) ask("put");
    else submit("put");
  }
  /** @param {Entry} current */
  function continueFrom(current) {
    const formerTtl = current.exists || current.ttl === undefined ? "" : Math.max(1, Math.ceil(current.ttl / 1_000));
    edit({ base: current, conflict: undefined, ttl: draft.ttl || String(formerTtl) });
  }
  /** @param {{target: HTMLInputElement}} event */
  const rename = (event) => edit({ key: event.target.value, base: ABSENT, conflict: undefined, failure: undefined });
  function discard() {
    drafts.discard(id);
    onDone();
  }

  const cancel = () => ask(null);
  const questions = {
    discard: html`
      <${Confirmation} action="Discard" cancel="Keep editing" onConfirm=${discard} onCancel=${cancel}>
        Discard your changes?
      <//>`,
    put: html`
      <${Confirmation} action="Save anyway" onConfirm=${() => submit("put")} onCancel=${cancel}>
        ${warning}${draft.ttl !== "" && " The TTL that you entered detaches the key from its lease."}
      <//>`,
    delete: html`
      <${Confirmation} action="Confirm deletion" onConfirm=${() => submit("delete")} onCancel=${cancel}>
        Delete this key? ${warning}
      <//>`,
  };
  const deleteButton = html`
    <button type="button" class="danger" disabled=${busy || Boolean(conflict)} onClick=${() => ask("delete")}>
      Delete
    </button>`;
  return html`
    <form class="stack" ref=${form} onSubmit=${save}>
      <label>Key<input name="key" required readonly=${opened.exists || busy} value=${key} onInput=${rename} /></label>
      ${key.length > LONG_KEY && html`<pre class="long-key" tabindex="0" role="group" aria-label="Key">${key}</pre>`}
      <${EntryFacts} entry=${base} raw=${raw} />
      ${base.ofLock && warning && !question && html`<p class="notice warn">${warning}</p>`}
      ${isResumed && html`<p class="notice warn">This is your unsaved draft. The key may have changed since.</p>`}
      ${truncated && html`<p class="notice">Only the first 64 KiB are shown. Use the CLI to read or change it.</p>`}
      <${ValueField}
        content=${content} isEdited=${Boolean(drafts.get(id))} readOnly=${!editable || busy}
        onChange=${(content) => edit({ content })}
      />
      ${editable && !raw && html`<${TtlField} draft=${draft} onChange=${(ttl) => edit({ ttl })} />`}
      ${opened.writable && raw && html`<p class="notice">Raw keys have no versions, so the last write wins.</p>`}
      ${
        conflict &&
        html`<${Conflict} current=${conflict} raw=${raw} content=${content} onAccept=${() => continueFrom(conflict)} />`
      }
      <${FailureNotice} failure=${failure} />
      <div class="toolbar">
        ${editable && html`<button class="primary" disabled=${busy}>${base.exists ? "Save" : "Create"}</button>`}
        ${opened.writable && base.exists && deleteButton}
        ${!opened.writable && html`<small>This key is read-only here.</small>`}
      </div>
      ${question && questions[question]}
    </form>`;
}

/**
 * @param {object} props
 * @param {string} props.owner the signed-in user
 * @param {string} props.space
 * @param {string} [props.name] without it, the dialog creates a key
 * @param {string} [props.prefix] starts the name of a new key
 * @param {() => void} props.onClose
 */
export function KeyDialog({ owner, space, name, prefix = "", onClose }) {
  const params = name ? { prefix: name, key: name } : { prefix, create: true };
  const id = { owner, href: link("keys", { space, ...params }) };
  const [question, ask] = useState(/** @type {string | null} */ (null));
  // A draft opens also if its key has expired, or the node is down.
  const query = useLoader(async () => drafts.get(id)?.opened ?? (name ? readKey(space, name) : ABSENT), id);
  const props = { id, space, initialKey: name ?? prefix, question, ask, onDone: onClose };
  const content = (/** @type {Entry} */ entry) =>
    name && !entry.exists ? html`<${Empty}>No such key.<//>` : html`<${Editor} ...${props} entry=${entry} />`;
  return html`
    <${Dialog} title=${name ? "Key details" : "New key"} onClose=${() => (drafts.get(id) ? ask("discard") : onClose())}>
      <${Loaded} query=${query}>${content}<//>
    <//>`;
}
