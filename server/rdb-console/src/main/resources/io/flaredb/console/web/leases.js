// The leases page.
import { html } from "./preact.js";
import { useQuery } from "./api.js";
import { Card, Dialog, Empty, Facts, KeyLink, Loaded, Pager, SearchForm, Table } from "./components.js";
import { duration } from "./format.js";
import { linkWith, navigate } from "./route.js";

const remaining = (lease) => html`
  <progress aria-label="Remaining" max=${lease.ttl} value=${lease.remaining} /> ${duration(lease.remaining)}`;

const COLUMNS = [
  { title: "Lease", cell: ({ id }) => html`<a href=${linkWith({ id })}><code>${id}</code></a>` },
  { title: "Owner", cell: (lease) => lease.owner || "–" },
  { title: "TTL", style: "number", cell: (lease) => duration(lease.ttl) },
  { title: "Remaining", cell: remaining },
];
const KEY_COLUMNS = [{ title: "Attached keys", cell: (key) => html`<${KeyLink} bytes=${key} />` }];

function LeaseDialog({ id }) {
  // Inspecting a lease asks every region for its keys, so it is not repeated.
  const query = useQuery("lease", { id });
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

function LeaseList({ after }) {
  // Each listing is recorded in the audit log, so it is not repeated.
  const query = useQuery("leases", { after });
  const content = ({ rows, next }) => html`
    <${Card} title="Leases" actions=${html`<button onClick=${query.reload}>Refresh</button>`}>
      <${Table} label="Leases" columns=${COLUMNS} rows=${rows} rowKey=${(row) => row.id} empty="There are no leases." />
    <//>
    <${Pager} name="after" current=${after} next=${next} />`;
  return html`<${Loaded} query=${query}>${content}<//>`;
}

export const Leases = ({ params, user }) => html`
  <${SearchForm} label="Lease ID" onSearch=${(id) => navigate({ id: id.trim() })} />
  ${
    user.admin
      ? html`<${LeaseList} after=${params.after} />`
      : html`<${Empty}>Only administrators can list leases. Open your own by its ID, or from one of its keys.<//>`
  }
  ${params.id && html`<${LeaseDialog} id=${params.id} />`}`;
