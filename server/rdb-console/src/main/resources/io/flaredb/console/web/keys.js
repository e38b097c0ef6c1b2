// The keys page: a listing by prefix or as a tree, and its live changes.
import { html, useState } from "./preact.js";
import { POLL_MS, call, useLoader } from "./api.js";
import { escapeBytes, unescapeBytes } from "./bytes.js";
import { Badge, Card, KeyLink, LeaseLink, Loaded, Preview } from "./components.js";
import { SearchForm, Select, Table, Toggle, labelsOf } from "./components.js";
import { KeyDialog } from "./editor.js";
import { duration, size, timeOfDay } from "./format.js";
import { labelKeys } from "./key-labels.js";
import { Pager, forwardList, leaveEmptyPage } from "./paging.js";
import { etcdSpace, leaveDialog, linkWith, navigate, redirect } from "./route.js";
import { MatchesElsewhere, inSpace, listEtcdSpaces, searchSpaces, useEtcdSpaces } from "./spaces.js";

/** @typedef {{raw: boolean, etcd?: string, tree: boolean, prefix: string}} KeyList The prefix is in Base64. */

const SPACES = { cas: "CAS keys", raw: "Raw keys" };
const FOLLOW_MS = 1_000;
const MAX_CHANGES = 200;
const CHANGE_TONES = { put: "good", delete: "bad", expire: "warn" };

function expiry({ ttl, lease }) {
  if (lease) return html`with <${LeaseLink} id=${lease} />`;
  return ttl === undefined ? html`<span class="muted">never</span>` : `in ${duration(ttl)}`;
}

/**
 * Returns the cell that links to the key of one of these rows.
 * @param {{key?: string}[]} rows
 */
function keyCellOf(rows) {
  const label = labelsOf(rows.flatMap((row) => row.key ?? []));
  return (row) => html`<${KeyLink} bytes=${row.key} label=${label} href=${(key) => linkWith({ key })} />`;
}

const valueCell = ({ value }) => value && html`<${Preview} value=${value} />`;
const VERSION = { title: "Version", style: "number", cell: (row) => row.version };
const RAW_COLUMNS = [
  { title: "Value", style: "fill", cell: (row) => valueCell(row) ?? html`<span class="muted">not loaded</span>` },
  { title: "Size", style: "number", cell: ({ value }) => (value ? size(value.sizeBytes) : "–") },
];
const EXPIRES = { title: "Expires", cell: expiry };
const CAS_COLUMNS = [...RAW_COLUMNS, VERSION, EXPIRES];
const ETCD_COLUMNS = [...RAW_COLUMNS, { title: "Revision", style: "number", cell: (row) => row.modRevision }, EXPIRES];
const changeColumns = (keyCell) => [
  { title: "Time", cell: ({ time }) => time && timeOfDay(time) },
  { title: "Change", cell: ({ type }) => html`<${Badge} tone=${CHANGE_TONES[type]}>${type}<//>` },
  { title: "Key", cell: (row) => (row.type === "gap" ? "Changes may have been skipped" : keyCell(row)) },
  { title: "Value", style: "fill", cell: valueCell },
  VERSION,
];

const directoryLink = (prefix) => linkWith({ prefix, from: null });

/** Names each row relative to the current directory, and leaves the other cells of a directory empty. */
function treeColumns(others, rows, directory) {
  const labelOf = labelKeys(rows.map((row) => escapeBytes(row.key).slice(directory.length)));
  function name(row) {
    const path = escapeBytes(row.key);
    const href = row.directory ? directoryLink(path) : linkWith({ key: path });
    const label = labelOf(path.slice(directory.length)) || "(this prefix)";
    return html`<a class="key ${row.directory ? "directory" : "leaf"}" href=${href} title=${path}>${label}</a>`;
  }
  const ofLeaf = (column) => ({ ...column, cell: (row) => !row.directory && column.cell(row) });
  return [{ title: "Key", cell: name }, ...others.map(ofLeaf)];
}

function Breadcrumbs({ root, directory }) {
  const names = directory.match(/[^/]*\//g) ?? [];
  const crumb = (name, index) =>
    html`<a class="key" href=${directoryLink(names.slice(0, index + 1).join(""))}>${name}</a>`;
  return html`<span class="crumbs"><a href=${directoryLink(null)}>${root}</a>${names.map(crumb)}</span>`;
}

/**
 * @param {KeyList} list
 * @param {string} [from] as in the URL
 */
async function listKeys(list, from) {
  const page = await call(list.tree ? "tree" : "keys", { ...list, from: unescapeBytes(from) });
  const rows = list.tree ? page.rows.map(({ key, leaf }) => leaf ?? { key, directory: true }) : page.rows;
  return { rows, next: page.next && escapeBytes(page.next) };
}

/** @param {KeyList} list */
function etcdPages(list) {
  const order = (/** @type {string} */ key) => atob(unescapeBytes(key));
  return forwardList(list, (from) => listKeys(list, from), order);
}

/**
 * @param {KeyList} list
 * @param {string} from
 */
async function previousPage(list, from) {
  if (list.etcd) return etcdPages(list).previous(from);
  const start = await call("previous_page", { ...list, from: unescapeBytes(from) });
  return start && escapeBytes(start);
}

async function pollChanges(prefix, previous) {
  const batch = await call("changes", { prefix, feed: previous?.feed });
  const gap = previous && previous.feed !== batch.feed ? [{ type: "gap" }] : [];
  const changes = [...batch.changes.toReversed(), ...gap, ...(previous?.changes ?? [])];
  return { ...batch, changes: changes.slice(0, MAX_CHANGES) };
}

function Changes({ prefix }) {
  const query = useLoader(
    (previous) => pollChanges(prefix, previous),
    prefix,
    () => FOLLOW_MS,
  );
  function content({ changes, delayed }) {
    const [tone, state] = delayed || query.error ? ["warn", "Reconnecting"] : ["good", "Live"];
    const columns = changeColumns(keyCellOf(changes));
    return html`
      <${Card} title="Changes" actions=${html`<${Badge} tone=${tone}>${state}<//>`}>
        <div class="short">
          <${Table} label="Changes" columns=${columns} rows=${changes} empty="Waiting for a change." />
        </div>
      <//>`;
  }
  return html`<${Loaded} query=${query}>${content}<//>`;
}

/**
 * @param {string} space
 * @param {string} prefix
 */
const hasKeys = async (space, prefix) => (await call("keys", { ...inSpace(space), prefix })).rows.length > 0;

/**
 * Returns a page, or nothing if it has redirected to another one.
 * @param {KeyList} list
 * @param {string | undefined} from
 * @param {boolean} mayContinue whether a search that finds no CAS key continues in the etcd key spaces
 */
async function loadKeys(list, from, mayContinue) {
  const hash = location.hash;
  const page = await listKeys(list, from);
  if (list.etcd) etcdPages(list).remember(from, page.next);
  if (page.rows.length > 0) return page;
  if (from) return (await leaveEmptyPage("from", from, () => previousPage(list, from))) ? undefined : page;
  if (!mayContinue) return page;
  const { found } = await searchSpaces(await listEtcdSpaces().catch(() => []), (space) => hasKeys(space, list.prefix));
  if (found.length === 0 || location.hash !== hash) return page;
  redirect({ space: found[0] });
  return undefined;
}

/**
 * @param {{space: string, prefix: string, isEmpty: boolean, admin: boolean, searches: number}} props
 */
function KeysElsewhere({ space, prefix, isEmpty, admin, searches }) {
  // An etcd key space may deny an ordinary user, and each denial is recorded in the audit log.
  const etcdSpaces = async () => (isEmpty || admin ? listEtcdSpaces() : []);
  const others = async () => [...Object.keys(SPACES), ...(await etcdSpaces())].filter((other) => other !== space);
  return html`
    <${MatchesElsewhere}
      noun="keys" candidates=${others} hasMatches=${(other) => hasKeys(other, prefix)}
      inputs=${[space, prefix, searches]} isEmpty=${isEmpty}
    />`;
}

export function Keys({ params, user }) {
  const etcd = etcdSpace();
  const spaces = { ...SPACES, ...useEtcdSpaces(etcd) };
  const raw = params.space === "raw";
  const cas = !raw && !etcd;
  const space = cas ? "cas" : params.space;
  const follow = cas && Boolean(params.follow);
  const tree = Boolean(params.tree);
  const list = { raw, etcd, tree, prefix: unescapeBytes(params.prefix) };
  const isPlainSearch = Object.keys(params).every((name) => name === "prefix" || name === "tree");
  const [searches, setSearches] = useState(0);
  const query = useLoader(
    () => loadKeys(list, params.from, isPlainSearch),
    [list, params.from, follow],
    () => (follow ? POLL_MS : null),
  );
  function search(prefix) {
    navigate({ prefix, from: null });
    setSearches(searches + 1);
    query.reload();
  }
  function closeDialog() {
    leaveDialog("key", "create");
    query.reload();
  }
  const selectSpace = (space) => navigate({ space, from: null });
  const scope = !user.readsAllKeys && html`<small>Only the keys that ${user.name} may read</small>`;
  const [kind, columns] = etcd ? ["etcd", ETCD_COLUMNS] : raw ? ["raw", RAW_COLUMNS] : ["CAS", CAS_COLUMNS];
  const empty = params.prefix ? `No keys start with “${params.prefix}”.` : `There are no ${kind} keys.`;
  const directory = escapeBytes(list.prefix).replace(/[^/]*$/, "");
  const title = tree ? html`<${Breadcrumbs} root=${spaces[space]} directory=${directory} />` : spaces[space];
  function content({ rows, next }) {
    const shown = tree ? treeColumns(columns, rows, directory) : [{ title: "Key", cell: keyCellOf(rows) }, ...columns];
    const elsewhere = { space, prefix: list.prefix, isEmpty: rows.length === 0, admin: user.admin, searches };
    return html`
      ${(params.prefix || rows.length === 0) && html`<${KeysElsewhere} ...${elsewhere} />`}
      <${Card} title=${title} actions=${scope}>
        <${Table} label="Keys" columns=${shown} rows=${rows} rowKey=${(row) => row.key} empty=${empty} />
      <//>
      <${Pager} name="from" current=${params.from} next=${next} previous=${() => previousPage(list, params.from)} />`;
  }
  const dialog = { owner: user.name, space, name: params.key, prefix: params.prefix, onClose: closeDialog };
  const dialogId = JSON.stringify([space, params.key, params.prefix]);
  return html`
    <${SearchForm} label="Key prefix" value=${params.prefix} onSearch=${search}>
      <${Select} label="Key space" options=${spaces} value=${space} onChange=${selectSpace} />
      <${Toggle} label="Tree" checked=${tree} onChange=${(tree) => navigate({ tree, from: null })} />
      ${cas && html`<${Toggle} label="Follow live" checked=${follow} onChange=${(follow) => navigate({ follow })} />`}
      ${!etcd && html`<a class="button primary" href=${linkWith({ create: true })}>New key</a>`}
    <//>
    ${follow && html`<${Changes} prefix=${list.prefix} />`}
    <${Loaded} query=${query}>${content}<//>
    ${(params.key || params.create) && html`<${KeyDialog} key=${dialogId} ...${dialog} />`}`;
}
