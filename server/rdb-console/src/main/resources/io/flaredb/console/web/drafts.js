// Keeps what the user has typed into the editor until it is saved or discarded.
//
// Values may be secret, so drafts stay in the memory of the page, and never in the browser's storage. The browser asks
// before it unloads the page. Each draft is shown only to the user who typed it.
import { html, useLayoutEffect, useState } from "./preact.js";
import { describeFailure } from "./dialog.js";

/** @import { Draft } from "./editor.js" */
/** @typedef {{owner: string, href: string}} DraftId The user, and the link that opens the editor. */

/** @type {Map<string, DraftId & {draft: Draft}>} */
const kept = new Map();
const changes = new EventTarget();

const keyOf = (/** @type {DraftId} */ { owner, href }) => JSON.stringify([owner, href]);
const askBeforeUnload = (/** @type {Event} */ event) => event.preventDefault();

function publish() {
  if (kept.size > 0) addEventListener("beforeunload", askBeforeUnload);
  else removeEventListener("beforeunload", askBeforeUnload);
  changes.dispatchEvent(new Event("change"));
}

export const drafts = {
  /** @param {DraftId} id */
  get: (id) => kept.get(keyOf(id))?.draft,
  /**
   * @param {DraftId} id
   * @param {Draft} draft
   */
  keep(id, draft) {
    kept.set(keyOf(id), { ...id, draft });
    publish();
  },
  /** @param {DraftId} id */
  discard(id) {
    kept.delete(keyOf(id));
    publish();
  },
  discardAll() {
    kept.clear();
    publish();
  },
  isEmpty: () => kept.size === 0,
};

/**
 * Leads back to the drafts of a user.
 * @param {{owner: string}} props
 */
export function DraftNotices({ owner }) {
  const [, setCount] = useState(0);
  useLayoutEffect(() => {
    const render = () => setCount((count) => count + 1);
    changes.addEventListener("change", render);
    return () => changes.removeEventListener("change", render);
  }, []);
  const notice = (/** @type {DraftId & {draft: Draft}} */ { href, draft: { key, failure } }) => html`
    <p class="notice warn">
      You have an unsaved draft of ${key ? html`<code>${key}</code>` : "a new key"}.
      ${failure && ` ${describeFailure(failure)}`}${" "}<a href=${href}>Continue editing</a>
    </p>`;
  return html`<div class="stack drafts">${[...kept.values()].filter((each) => each.owner === owner).map(notice)}</div>`;
}
