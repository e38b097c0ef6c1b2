// The locks page: holders and their queues.
import { html } from "./preact.js";
import { POLL_MS, call, useLoader } from "./api.js";
import { escapeBytes, unescapeBytes } from "./bytes.js";
import { Card, KeyLink, LeaseLink, Loaded, SearchForm, Table, labelsOf } from "./components.js";
import { integer, plural } from "./format.js";
import { Pager, forwardList, leaveEmptyPage } from "./paging.js";
import { navigate } from "./route.js";

const PAGE_LOCKS = 50;
const MAX_STEPS = 400;
const NONE = html`<span class="muted">none</span>`;

const participant = ({ label, lease }) => html`
  <code>${escapeBytes(label)}</code> <small><${LeaseLink} id=${lease} /></small>`;

const queue = ({ waiters, waiterCount }) => html`
  <ol>${waiters.map((waiter) => html`<li>${participant(waiter)}</li>`)}</ol>
  ${waiterCount > waiters.length && html`<small>and ${integer(waiterCount - waiters.length)} more</small>`}`;

const columnsWith = (label) => [
  { title: "Name", cell: (lock) => html`<${KeyLink} bytes=${lock.name} label=${label} />` },
  { title: "Holder", cell: ({ holder }) => (holder ? participant(holder) : NONE) },
  { title: "Fencing token", style: "number", cell: ({ holder }) => holder?.version ?? "–" },
  { title: "Waiters, in order", cell: (lock) => (lock.waiterCount ? queue(lock) : NONE) },
];

/** Continues an unfinished search by one request, or starts a new one. */
async function searchStep(request, previous) {
  const before = previous?.searching ? previous : { locks: [], keysRead: 0, steps: 0, next: request.from };
  const { locks: found, keysRead, next } = await call("locks", { ...request, from: before.next });
  const locks = [...before.locks];
  if (found.length > 0 && found[0].name === locks.at(-1)?.name) {
    const continued = locks.pop();
    const { waiters, waiterCount } = found.shift();
    const listed = continued.waiterCount ? continued.waiters : waiters;
    locks.push({ ...continued, waiters: listed, waiterCount: continued.waiterCount + waiterCount });
  }
  locks.push(...found);
  const steps = before.steps + 1;
  const searching = Boolean(next) && locks.length < PAGE_LOCKS && steps < MAX_STEPS;
  return { locks, next, steps, searching, keysRead: before.keysRead + keysRead };
}

/** Only a search that fits into one request is cheap enough to repeat. */
function delayMs({ searching, steps }) {
  if (searching) return 0;
  return steps === 1 ? POLL_MS : null;
}

function progress({ searching, steps, keysRead }) {
  if (searching) return `Searched ${plural(keysRead, "key")} so far…`;
  return steps === 1 ? "Updates live" : `Searched ${plural(keysRead, "key")} once. Narrow the prefix for live updates.`;
}

/**
 * Searches until a page is complete, and returns the cursor of the next one.
 * @param {string} prefix in Base64
 * @param {string} [from] as in the URL
 */
async function skipPage(prefix, from) {
  let result;
  do result = await searchStep({ prefix, from: unescapeBytes(from) }, result);
  while (result.searching);
  return { next: result.next && escapeBytes(result.next) };
}

export function Locks({ params }) {
  const request = { prefix: unescapeBytes(params.prefix), from: unescapeBytes(params.from) };
  const order = (/** @type {string} */ key) => atob(unescapeBytes(key));
  const pages = forwardList(["locks", request.prefix], (from) => skipPage(request.prefix, from), order);
  const previous = () => pages.previous(params.from);
  async function load(before) {
    const result = await searchStep(request, before);
    if (!result.searching) pages.remember(params.from, result.next && escapeBytes(result.next));
    const isEmpty = params.from && !result.next && result.locks.length === 0;
    if (isEmpty) await leaveEmptyPage("from", params.from, previous);
    return result;
  }
  const query = useLoader(load, request, delayMs);
  function search(prefix) {
    navigate({ prefix, from: null });
    query.reload();
  }
  function content(result) {
    const { locks, next, searching } = result;
    const empty = next ? "No locks found so far." : "No locks are held.";
    const columns = columnsWith(labelsOf(locks.map((lock) => lock.name)));
    const nextCursor = !searching && next && escapeBytes(next);
    return html`
      <${Card} title="Locks and elections" actions=${html`<small>${!query.error && progress(result)}</small>`}>
        <${Table} label="Locks" columns=${columns} rows=${locks} rowKey=${(lock) => lock.name} empty=${empty} />
      <//>
      <${Pager} name="from" current=${params.from} next=${nextCursor} previous=${previous} />`;
  }
  return html`
    <${SearchForm} label="Prefix of the lock names" value=${params.prefix} onSearch=${search} />
    <${Loaded} query=${query}>${content}<//>`;
}
