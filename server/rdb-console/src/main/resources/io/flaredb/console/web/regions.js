// The regions page: the heat map, and the placement of replicas and leaders.
import { html } from "./preact.js";
import { useClusterView } from "./api.js";
import { escapeBytes } from "./bytes.js";
import { HeatMap } from "./charts.js";
import { Badge, Card, Empty, Loaded, Select, Table, Toggle } from "./components.js";
import { enumName, plural, rate, size } from "./format.js";
import { labelKeys } from "./key-labels.js";
import { Pager } from "./paging.js";
import { linkWith, navigate } from "./route.js";

const METRICS = { all: "Reads and writes", reads: "Reads", writes: "Writes" };
const TONES = { HEALTHY: "good", UNDER_REPLICATED: "warn", UNAVAILABLE: "bad" };

function boundary(key, unbounded) {
  if (key === undefined) return "(hidden)";
  const [, name, last] = atob(key).match(/^\xff\xffext\/etcd\/([a-z0-9-]+)([/0])$/) ?? [];
  return name ? `(${last === "0" ? "after " : ""}etcd: ${name})` : escapeBytes(key) || unbounded;
}

/**
 * Returns a function that describes one of some key ranges.
 * @param {{bounds: {start?: string, end?: string}}[]} regions
 */
function rangeTexts(regions) {
  const ends = ({ start, end }) => [boundary(start, "(start)"), boundary(end, "(end)")];
  const label = labelKeys(regions.flatMap(({ bounds: { start, end } }) => ends({ start, end })));
  return (bounds) => ends(bounds).map(label).join(" → ");
}

function Load({ view: { times, bands }, metric }) {
  if (times.length === 0 || bands.length === 0) return html`<${Empty}>No samples yet.<//>`;
  const rangeText = rangeTexts(bands);
  const rows = bands.map((band) => ({
    label: rangeText(band.bounds),
    href: band.count > 1 && linkWith({ first: band.first, count: band.count, page: null }),
    values: metric === "all" ? band.reads.map((reads, index) => reads + band.writes[index]) : band[metric],
  }));
  const grouped = bands[0].count;
  return html`
    ${grouped > 1 && html`<p class="hint">A row has up to ${grouped} regions. Select it to zoom in.</p>`}
    <${HeatMap} times=${times} rows=${rows} color=${metric === "reads" ? "reads" : "writes"} />`;
}

function Replica({ id, leader, store }) {
  const down = store?.state !== "UP";
  const role = `${leader ? "leader" : "follower"}${down ? ", not responding" : ""}`;
  return html`
    <span class="replica ${leader ? "leader" : ""} ${down ? "down" : ""}" title="${store?.address}: ${role}">
      ${leader && "★ "}${id}<span class="visually-hidden"> ${role}</span>
    </span>`;
}

function Placement({ view: { rows, stores, current, matching } }) {
  const replicas = (region) =>
    region.replicas
      .toSorted((a, b) => a - b)
      .map((id) => ({ id, leader: id === region.leader, store: stores.find((store) => store.id === id) }))
      .map((replica) => html`<${Replica} ...${replica} />`);
  const health = (region) => html`
    <span title=${region.problem}><${Badge} tone=${TONES[region.health]}>${enumName(region.health)}<//></span>`;
  const rangeText = rangeTexts(rows);
  const columns = [
    { title: "Region", cell: (region) => region.id },
    { title: "Keys", cell: ({ bounds }) => html`<code class="key">${rangeText(bounds)}</code>` },
    { title: "Stores (★ leader)", cell: replicas },
    { title: "Health", cell: (region) => health(current ? region : { health: "UNKNOWN" }) },
    { title: "Size", style: "number", cell: (region) => size(region.sizeBytes) },
    { title: "Reads/s", style: "number", cell: (region) => rate(region.rates.readsPerSecond) },
    { title: "Writes/s", style: "number", cell: (region) => rate(region.rates.writesPerSecond) },
  ];
  return html`
    <${Card} title=${plural(matching, "region")}>
      <${Table} label="Regions" columns=${columns} rows=${rows} empty="No region matches." />
    <//>`;
}

export function Regions({ params }) {
  const { first, count, page, unhealthy } = params;
  const metric = Object.hasOwn(METRICS, params.metric) ? params.metric : "all";
  const query = useClusterView("regions", { first, count, page, unhealthy: Boolean(unhealthy) });
  const previous = async () => Number(page) - 1;
  const content = (view) => html`
    ${!view.current && html`<p class="notice bad">The cluster is unavailable. This is its last known state.</p>`}
    <${Card} title="Requests by key range"><${Load} view=${view} metric=${metric} /><//>
    <${Placement} view=${view} />
    <${Pager} name="page" current=${page} next=${view.hasNext && Number(page ?? 0) + 1} previous=${previous} />`;
  const filter = (unhealthy) => navigate({ unhealthy, page: null });
  return html`
    <div class="toolbar">
      <${Select} label="Requests" options=${METRICS} value=${metric} onChange=${(metric) => navigate({ metric })} />
      <${Toggle} label="List only unhealthy regions" checked=${unhealthy} onChange=${filter} />
      ${count && html`<a class="button" href=${linkWith({ first: null, count: null, page: null })}>Zoom out</a>`}
    </div>
    <${Loaded} query=${query}>${content}<//>`;
}
