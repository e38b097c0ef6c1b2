// The leases page.
import { html } from "./preact.js";
import { useEtcdSpaces, useQuery } from "./api.js";
import { Card, Dialog, Empty, Facts, KeyLink, Loaded, Pager, SearchForm, Select, Table } from "./components.js";
import { duration } from "./format.js";
import { etcdSpace, linkWith, navigate } from "./route.js";

const remaining = (lease) => html`
  <progress aria-label="Remaining" max=${lease.ttl} value=${lease.remaining} /> ${duration(lease.remaining)}`;

const COLUMNS = [
  { title: "Lease", cell: ({ id }) => html`<a href=${linkWith({ id })}><code>${id}</code></a>` },
  { title: "Owner", cell: (lease) => lease.owner || "–" },
  { title: "TTL", style: "number", cell: (lease) => duration(lease.ttl) },
  { title: "Remaining", cell: remaining },
];
const KEY_COLUMNS = [{ title: "Attached keys", cell: (key) => html`<${KeyLink} bytes=${key} />` }];

function LeaseDialog({ etcd, id }) {
  // Inspecting a lease reads its keys, so it is not repeated.
  const query = useQuery("lease", { etcd, id });
  function content(details) {
    if (!details) return html`<${Empty}>This lease has ended, or never existed.<//>`;
    const { lease, keys, hasMoreKeys } = details;
    return html`
      <${Facts} items=${{ ID: id, Owner: lease.owner, TTL: duration(lease.ttl), Remaining: remaining(lease) }} />
      <${Table} label="Attached keys" columns=${KEY_COLUMNS} rows=${keys} empty="No keys are attached." />
      ${hasMoreKeys && html`<small>Only the first ${keys.length} keys are shown.</small>`}`;
  }
  return html`
    <${Dialog} title="Lease" onClose=${() => navigate({ id: null })}><${Loaded} query=${query}>${content}<//><//>`;
}

function LeaseList({ etcd, after }) {
  // Each listing is recorded in the audit log, so it is not repeated.
  const query = useQuery("leases", { etcd, after });
  const content = ({ rows, next }) => html`
    <${Card} title="Leases" actions=${html`<button onClick=${query.reload}>Refresh</button>`}>
      <${Table} label="Leases" columns=${COLUMNS} rows=${rows} rowKey=${(row) => row.id} empty="There are no leases." />
    <//>
    <${Pager} name="after" current=${after} next=${next} />`;
  return html`<${Loaded} query=${query}>${content}<//>`;
}

export function Leases({ params, user }) {
  const etcd = etcdSpace();
  const spaces = { cas: "CAS keys", ...useEtcdSpaces(etcd) };
  const select = (space) => navigate({ space, after: null });
  return html`
    <${SearchForm} label="Lease ID" onSearch=${(id) => navigate({ id: id.trim() })}>
      ${
        Object.keys(spaces).length > 1 &&
        html`<${Select} label="Key space" options=${spaces} value=${etcd ? params.space : "cas"} onChange=${select} />`
      }
    <//>
    ${
      user.admin || etcd
        ? html`<${LeaseList} etcd=${etcd} after=${params.after} />`
        : html`<${Empty}>Only administrators can list leases. Open your own by its ID, or from one of its keys.<//>`
    }
    ${params.id && html`<${LeaseDialog} etcd=${etcd} id=${params.id} />`}`;
}
