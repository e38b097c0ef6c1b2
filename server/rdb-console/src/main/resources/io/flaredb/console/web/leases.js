// The leases page: a listing or the matches of a short ID, and the dialog that shows and revokes a lease.
import { html, useRef, useState } from "./preact.js";
import { POLL_MS, call, useLoader } from "./api.js";
import { Card, Empty, Facts, KeyLink, Loaded, SearchForm, Select, Table, labelsOf } from "./components.js";
import { Confirmation, Dialog, FailureNotice, describeFailure, failureOf } from "./dialog.js";
import { liveLeases, useRemaining, wholeSeconds } from "./expiry.js";
import { duration } from "./format.js";
import { Pager, forwardList, leaveEmptyPage } from "./paging.js";
import { currentRoute, etcdName, etcdSpace, leaveDialog, linkWith, navigate } from "./route.js";
import { MatchesElsewhere, listEtcdSpaces, useEtcdSpaces } from "./spaces.js";

/** @import { Failure } from "./dialog.js" */
/** @import { Lease } from "./expiry.js" */
/** @typedef {Lease & {deadline: number, ended?: boolean}} TimedLease */
/** @typedef {{rows: TimedLease[], next?: string, hasMore?: boolean, keys?: string[], hasMoreKeys?: boolean}} View */

const MAX_REFRESH_MS = 30_000;
const FULL_ID = /^[0-9a-f]{32}$/i;

/**
 * Accepts an ID as the other pages, the CLI and etcdctl show it.
 * @param {string} text
 */
const digitsOf = (text) => text.trim().toLowerCase().replace(/^(lease\s*)?(0x)?|…$/g, "");

/** @param {Lease} lease */
const timed = (lease) => ({ ...lease, deadline: Date.now() + lease.remaining });

/**
 * Reads leases again soon enough to see a renewal before their countdown ends.
 * @param {View | undefined} view
 */
function refreshDelay(view) {
  const live = view?.rows.filter((lease) => !lease.ended) ?? [];
  if (live.length === 0) return null;
  return Math.max(POLL_MS, Math.min(MAX_REFRESH_MS, ...live.map((lease) => lease.remaining / 4)));
}

/**
 * Loads some leases and keeps their deadlines current. A listing of CAS leases is recorded in the audit log, and an
 * inspection reads keys, so only their states are read again.
 * @param {string | undefined} etcd
 * @param {() => Promise<{rows: Lease[]} | undefined>} load
 * @param {unknown} inputs
 */
function useLeases(etcd, load, inputs) {
  /**
   * @param {View} [previous]
   * @returns {Promise<View | undefined>}
   */
  async function refresh(previous) {
    if (etcd || !previous) {
      const view = await load();
      return view && { ...view, rows: view.rows.map(timed) };
    }
    const live = await liveLeases(previous.rows.filter((lease) => !lease.ended).map((lease) => lease.id));
    const rows = previous.rows.map((lease) => {
      const current = live.get(lease.id);
      return current ? timed(current) : { ...lease, ended: true };
    });
    return { ...previous, rows };
  }
  return useLoader(refresh, [etcd, inputs], refreshDelay);
}

/** @param {{lease: TimedLease}} props */
function Remaining({ lease }) {
  const remaining = useRemaining(lease.deadline);
  if (lease.ended) return html`<span class="muted">ended</span>`;
  return html`<progress aria-label="Remaining" max=${lease.ttl} value=${remaining} /> ${wholeSeconds(remaining)}`;
}

/** @type {{title: string, style?: string, cell: (lease: TimedLease) => unknown}[]} */
const COLUMNS = [
  { title: "Lease", cell: ({ id }) => html`<a href=${linkWith({ id })}><code>${id}</code></a>` },
  { title: "Owner", cell: (lease) => lease.owner || "–" },
  { title: "TTL", style: "number", cell: (lease) => duration(lease.ttl) },
  { title: "Remaining", cell: (lease) => html`<${Remaining} lease=${lease} />` },
];

/** @param {{etcd?: string, id: string, onRevoked: () => void}} props */
function Revocation({ etcd, id, onRevoked }) {
  const [state, setState] = useState(/** @type {{asking?: boolean, busy?: boolean, failure?: Failure}} */ ({}));
  const button = useRef(null);
  async function revoke() {
    setState({ busy: true });
    try {
      await call("revoke", { etcd, id });
      if (currentRoute().params.id === id) onRevoked();
    } catch (error) {
      const failure = failureOf("revoking", error);
      if (button.current && !failure.endsSession) setState({ failure });
      else alert(`Lease ${id}\n${describeFailure(failure)}`);
    }
  }
  const question = html`
    <${Confirmation} action="Confirm revocation" onConfirm=${revoke} onCancel=${() => setState({})}>
      Revoke this lease? That deletes its keys. Its holder loses any lock, leadership or registration among them.
    <//>`;
  const ask = () => setState({ asking: true });
  return html`
    <${FailureNotice} failure=${state.failure} />
    <div class="toolbar">
      <button ref=${button} class="danger" disabled=${state.busy} onClick=${ask}>Revoke</button>
    </div>
    ${state.asking && question}`;
}

/** @param {{etcd?: string, id: string, onRevoked: () => void}} props */
function LeaseDialog({ etcd, id, onRevoked }) {
  async function inspect() {
    const details = await call("lease", { etcd, id });
    return { ...details, rows: details ? [details.lease] : [] };
  }
  const query = useLeases(etcd, inspect, id);
  const close = () => leaveDialog("id");
  function revoked() {
    close();
    onRevoked();
  }
  /** @param {View} view */
  function content({ rows: [lease], keys = [], hasMoreKeys }) {
    if (!lease || lease.ended) return html`<${Empty}>This lease has ended, or never existed.<//>`;
    const remaining = html`<${Remaining} lease=${lease} />`;
    const label = labelsOf(keys);
    const cell = (/** @type {string} */ key) => html`<${KeyLink} bytes=${key} label=${label} />`;
    const columns = [{ title: "Attached keys", cell }];
    return html`
      <${Facts} items=${{ ID: lease.id, Owner: lease.owner, TTL: duration(lease.ttl), Remaining: remaining }} />
      <div class="short">
        <${Table} label="Attached keys" columns=${columns} rows=${keys} empty="No keys are attached." />
      </div>
      ${hasMoreKeys && html`<small>Only the first ${keys.length} keys are shown.</small>`}
      <${Revocation} etcd=${etcd} id=${id} onRevoked=${revoked} />`;
  }
  return html`<${Dialog} title="Lease" onClose=${close}><${Loaded} query=${query}>${content}<//><//>`;
}

/** @param {{title: string, rows: TimedLease[], empty: string, onRefresh: () => void}} props */
const LeaseTable = ({ title, rows, empty, onRefresh }) => html`
  <${Card} title=${title} actions=${html`<button onClick=${onRefresh}>Refresh</button>`}>
    <${Table} label="Leases" columns=${COLUMNS} rows=${rows} rowKey=${(lease) => lease.id} empty=${empty} />
  <//>`;

/** @param {{etcd?: string, after?: string, revocations: number}} props */
function LeaseList({ etcd, after, revocations }) {
  const loadPage = (/** @type {string | undefined} */ after) => call("leases", { etcd, after });
  const pages = forwardList(["leases", etcd], loadPage, (id) => BigInt(`0x${id}`));
  const previous = () => pages.previous(after ?? "0");
  async function load() {
    const page = await loadPage(after);
    pages.remember(after, page.next);
    return after && page.rows.length === 0 && (await leaveEmptyPage("after", after, previous)) ? undefined : page;
  }
  const query = useLeases(etcd, load, [after, revocations]);
  const content = (/** @type {View} */ { rows, next }) => html`
    <${LeaseTable} title="Leases" rows=${rows} empty="There are no leases." onRefresh=${query.reload} />
    <${Pager} name="after" current=${after} next=${next} previous=${previous} />`;
  return html`<${Loaded} query=${query}>${content}<//>`;
}

/**
 * @param {string | undefined} etcd
 * @param {string} id the first digits
 * @returns {Promise<{rows: Lease[], hasMore: boolean}>}
 */
const findLeases = (etcd, id) => call("lease_search", { etcd, id });

/** @param {{etcd?: string, digits: string, user: {name: string, admin: boolean}, revocations: number}} props */
function LeaseMatches({ etcd, digits, user, revocations }) {
  const query = useLeases(etcd, () => findLeases(etcd, digits), [digits, revocations]);
  const others = async () => ["cas", ...(await listEtcdSpaces())].filter((space) => etcdName(space) !== etcd);
  const hasMatches = async (/** @type {string} */ space) => (await findLeases(etcdName(space), digits)).rows.length > 0;
  const empty = `No lease ${user.admin ? "" : `of ${user.name} `}starts with “${digits}”. It may have ended.`;
  const elsewhere = html`
    <${MatchesElsewhere} noun="leases" candidates=${others} hasMatches=${hasMatches} inputs=${digits} isEmpty />`;
  const content = (/** @type {View} */ { rows, hasMore }) => html`
    ${rows.length === 0 && elsewhere}
    <${LeaseTable} title="Leases that start with ${digits}" rows=${rows} empty=${empty} onRefresh=${query.reload} />
    ${hasMore && html`<small>Only the first ${rows.length} matches are shown. Enter more digits.</small>`}`;
  return html`<${Loaded} query=${query}>${content}<//>`;
}

/**
 * Opens the lease of a full ID. Lists even a single match of a short ID: the lease that was meant may have ended.
 * @param {string | undefined} etcd
 * @param {string} text
 */
async function search(etcd, text) {
  const hash = location.hash;
  const digits = digitsOf(text);
  const matches = digits ? await findLeases(etcd, digits).catch(() => null) : null; // The list reports the error.
  if (location.hash !== hash) return;
  const isFull = matches?.rows.length === 1 && matches.rows[0].id === digits;
  navigate(isFull ? { id: digits } : { search: digits, id: null, after: null });
}

/** @param {{params: Record<string, string>, user: {name: string, admin: boolean}}} props */
export function Leases({ params, user }) {
  const etcd = etcdSpace();
  const spaces = { cas: "CAS keys", ...useEtcdSpaces(etcd) };
  const [revocations, setRevocations] = useState(0);
  const select = (/** @type {string} */ space) => navigate({ space, after: null });
  const id = etcd || FULL_ID.test(params.id) ? params.id : undefined;
  const digits = id ? params.search : (params.id ?? params.search);
  function list() {
    if (digits) return html`<${LeaseMatches} etcd=${etcd} digits=${digits} user=${user} revocations=${revocations} />`;
    if (user.admin || etcd) return html`<${LeaseList} etcd=${etcd} after=${params.after} revocations=${revocations} />`;
    return html`<${Empty}>Only administrators can list leases. Open your own by its ID, or from one of its keys.<//>`;
  }
  const onRevoked = () => setRevocations(revocations + 1);
  const onSearch = (/** @type {string} */ text) => search(etcd, text);
  return html`
    <${SearchForm} label="Lease ID, or its first digits" value=${digits} onSearch=${onSearch}>
      ${
        Object.keys(spaces).length > 1 &&
        html`<${Select} label="Key space" options=${spaces} value=${etcd ? params.space : "cas"} onChange=${select} />`
      }
    <//>
    ${list()}
    ${id && html`<${LeaseDialog} key=${id} etcd=${etcd} id=${id} onRevoked=${onRevoked} />`}`;
}
