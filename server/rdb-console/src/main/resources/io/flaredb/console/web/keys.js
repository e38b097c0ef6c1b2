// The keys page: a listing by prefix or as a tree, and its live changes.
import { html } from "./preact.js";
import { POLL_MS, call, useEtcdSpaces, useLoader, useQuery } from "./api.js";
import { escapeBytes, unescapeBytes } from "./bytes.js";
import { Badge, Card, KeyLink, LeaseLink, Loaded, Pager, Preview } from "./components.js";
import { SearchForm, Select, Table, Toggle } from "./components.js";
import { KeyDialog } from "./editor.js";
import { duration, size, timeOfDay } from "./format.js";
import { etcdSpace, linkWith, navigate } from "./route.js";

const SPACES = { cas: "CAS keys", raw: "Raw keys" };
const FOLLOW_MS = 1_000;
const MAX_CHANGES = 200;
const CHANGE_TONES = { put: "good", delete: "bad", expire: "warn" };

function expiry({ ttl, lease }) {
  if (lease) return html`with <${LeaseLink} id=${lease} />`;
  return ttl === undefined ? html`<span class="muted">never</span>` : `in ${duration(ttl)}`;
}

const keyCell = (row) => html`<${KeyLink} bytes=${row.key} href=${(key) => linkWith({ key })} />`;
const valueCell = ({ value }) => value && html`<${Preview} value=${value} />`;
const VERSION = { title: "Version", style: "number", cell: (row) => row.version };
const RAW_COLUMNS = [
  { title: "Key", cell: keyCell },
  { title: "Value", style: "fill", cell: (row) => valueCell(row) ?? html`<span class="muted">not loaded</span>` },
  { title: "Size", style: "number", cell: ({ value }) => (value ? size(value.sizeBytes) : "–") },
];
const EXPIRES = { title: "Expires", cell: expiry };
const CAS_COLUMNS = [...RAW_COLUMNS, VERSION, EXPIRES];
const ETCD_COLUMNS = [...RAW_COLUMNS, { title: "Revision", style: "number", cell: (row) => row.modRevision }, EXPIRES];
const CHANGE_COLUMNS = [
  { title: "Time", cell: ({ time }) => time && timeOfDay(time) },
  { title: "Change", cell: ({ type }) => html`<${Badge} tone=${CHANGE_TONES[type]}>${type}<//>` },
  { title: "Key", cell: (row) => (row.type === "gap" ? "Changes may have been skipped" : keyCell(row)) },
  { title: "Value", style: "fill", cell: valueCell },
  VERSION,
];

const directoryLink = (prefix) => linkWith({ prefix, from: null });

/** Names each row relative to the current directory, and leaves the other cells of a directory empty. */
function treeColumns([key, ...others], directory) {
  function name(row) {
    const path = escapeBytes(row.key);
    const href = row.directory ? directoryLink(path) : linkWith({ key: path });
    const label = path.slice(directory.length) || "(this prefix)";
    return html`<a class="key ${row.directory ? "directory" : "leaf"}" href=${href} title=${path}>${label}</a>`;
  }
  const ofLeaf = (column) => ({ ...column, cell: (row) => !row.directory && column.cell(row) });
  return [{ ...key, cell: name }, ...others.map(ofLeaf)];
}

function Breadcrumbs({ root, directory }) {
  const names = directory.match(/[^/]*\//g) ?? [];
  const crumb = (name, index) =>
    html`<a class="key" href=${directoryLink(names.slice(0, index + 1).join(""))}>${name}</a>`;
  return html`<span class="crumbs"><a href=${directoryLink(null)}>${root}</a>${names.map(crumb)}</span>`;
}

async function listKeys(request) {
  if (!request.tree) return call("keys", request);
  const { rows, next } = await call("tree", request);
  return { rows: rows.map(({ key, leaf }) => leaf ?? { key, directory: true }), next };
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
    return html`
      <${Card} title="Changes" actions=${html`<${Badge} tone=${tone}>${state}<//>`}>
        <div class="short">
          <${Table} label="Changes" columns=${CHANGE_COLUMNS} rows=${changes} empty="Waiting for a change." />
        </div>
      <//>`;
  }
  return html`<${Loaded} query=${query}>${content}<//>`;
}

/** Returns the first etcd key space that has keys with a prefix, or null. */
async function findEtcdSpace(prefix) {
  for (const etcd of await call("spaces")) {
    if ((await call("keys", { etcd, prefix })).rows.length > 0) return `etcd:${etcd}`;
  }
  return null;
}

/** Unless the user has chosen a key space, a search that finds no CAS key continues in those of etcd. */
async function loadKeys(request, mayContinue) {
  const page = location.hash;
  const listing = await listKeys(request);
  const space = mayContinue && listing.rows.length === 0 && (await findEtcdSpace(request.prefix).catch(() => null));
  if (!space || location.hash !== page) return listing;
  location.replace(linkWith({ space }));
}

/** Raw and CAS keys are separate, so a search in one of them can miss the key that the user means. */
function OtherSpace({ raw, prefix }) {
  const { data } = useQuery("keys", { raw: !raw, prefix });
  const [space, kind] = raw ? ["cas", "CAS"] : ["raw", "raw"];
  const href = linkWith({ space, from: null });
  const notice = html`<p class="notice">There are matches among the <a href=${href}>${kind} keys</a>.</p>`;
  return data?.rows.length > 0 && notice;
}

export function Keys({ params, user }) {
  const etcd = etcdSpace();
  const spaces = { ...SPACES, ...useEtcdSpaces(etcd) };
  const raw = params.space === "raw";
  const cas = !raw && !etcd;
  const space = cas ? "cas" : params.space;
  const follow = cas && Boolean(params.follow);
  const tree = Boolean(params.tree);
  const request = { raw, etcd, follow, tree, prefix: unescapeBytes(params.prefix), from: unescapeBytes(params.from) };
  const isPlainSearch = Object.keys(params).every((name) => name === "prefix" || name === "tree");
  const query = useLoader(
    () => loadKeys(request, isPlainSearch),
    request,
    () => (follow ? POLL_MS : null),
  );
  function search(prefix) {
    navigate({ prefix, from: null });
    query.reload();
  }
  function closeDialog() {
    navigate({ key: null, create: null });
    query.reload();
  }
  const selectSpace = (space) => navigate({ space, from: null });
  const scope = !user.readsAllKeys && html`<small>Only the keys that ${user.name} may read</small>`;
  const [kind, columns] = etcd ? ["etcd", ETCD_COLUMNS] : raw ? ["raw", RAW_COLUMNS] : ["CAS", CAS_COLUMNS];
  const empty = params.prefix ? `No keys start with “${params.prefix}”.` : `There are no ${kind} keys.`;
  const directory = escapeBytes(request.prefix).replace(/[^/]*$/, "");
  const title = tree ? html`<${Breadcrumbs} root=${spaces[space]} directory=${directory} />` : spaces[space];
  const shown = tree ? treeColumns(columns, directory) : columns;
  const content = ({ rows, next }) => html`
    ${!etcd && (params.prefix || rows.length === 0) && html`<${OtherSpace} raw=${raw} prefix=${request.prefix} />`}
    <${Card} title=${title} actions=${scope}>
      <${Table} label="Keys" columns=${shown} rows=${rows} rowKey=${(row) => row.key} empty=${empty} />
    <//>
    <${Pager} name="from" current=${params.from} next=${next && escapeBytes(next)} />`;
  return html`
    <${SearchForm} label="Key prefix" value=${params.prefix} onSearch=${search}>
      <${Select} label="Key space" options=${spaces} value=${space} onChange=${selectSpace} />
      <${Toggle} label="Tree" checked=${tree} onChange=${(tree) => navigate({ tree, from: null })} />
      ${cas && html`<${Toggle} label="Follow live" checked=${follow} onChange=${(follow) => navigate({ follow })} />`}
      ${cas && html`<a class="button primary" href=${linkWith({ create: true })}>New key</a>`}
    <//>
    ${follow && html`<${Changes} prefix=${request.prefix} />`}
    <${Loaded} query=${query}>${content}<//>
    ${
      (params.key || params.create) &&
      html`<${KeyDialog} name=${params.key} prefix=${params.prefix} raw=${raw} onClose=${closeDialog} />`
    }`;
}
