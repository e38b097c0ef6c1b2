// The locks page: holders and their queues.
import { html } from "./preact.js";
import { POLL_MS, call, useLoader } from "./api.js";
import { escapeBytes, unescapeBytes } from "./bytes.js";
import { Card, KeyLink, LeaseLink, Loaded, Pager, SearchForm, Table } from "./components.js";
import { integer, plural } from "./format.js";
import { navigate } from "./route.js";

const PAGE_LOCKS = 50;
const MAX_STEPS = 400;
const NONE = html`<span class="muted">none</span>`;

const participant = ({ label, lease }) => html`
  <code>${escapeBytes(label)}</code> <small><${LeaseLink} id=${lease} /></small>`;

const queue = ({ waiters, waiterCount }) => html`
  <ol>${waiters.map((waiter) => html`<li>${participant(waiter)}</li>`)}</ol>
  ${waiterCount > waiters.length && html`<small>and ${integer(waiterCount - waiters.length)} more</small>`}`;

const COLUMNS = [
  { title: "Name", cell: (lock) => html`<${KeyLink} bytes=${lock.name} />` },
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

export function Locks({ params }) {
  const request = { prefix: unescapeBytes(params.prefix), from: unescapeBytes(params.from) };
  const query = useLoader((previous) => searchStep(request, previous), request, delayMs);
  function search(prefix) {
    navigate({ prefix, from: null });
    query.reload();
  }
  function content(result) {
    const { locks, next, searching } = result;
    const empty = next ? "No locks found so far." : "No locks are held.";
    return html`
      <${Card} title="Locks and elections" actions=${html`<small>${!query.error && progress(result)}</small>`}>
        <${Table} label="Locks" columns=${COLUMNS} rows=${locks} rowKey=${(lock) => lock.name} empty=${empty} />
      <//>
      <${Pager} name="from" current=${params.from} next=${!searching && next && escapeBytes(next)} />`;
  }
  return html`
    <${SearchForm} label="Prefix of the lock names" value=${params.prefix} onSearch=${search} />
    <${Loaded} query=${query}>${content}<//>`;
}
