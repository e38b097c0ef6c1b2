// The overview page: health, load, nodes and events.
import { html } from "./preact.js";
import { useClusterView } from "./api.js";
import { LineChart } from "./charts.js";
import { Badge, Card, Empty, Loaded, Table } from "./components.js";
import { capitalize, compact, duration, enumName, integer, plural, rate, size, timestamp } from "./format.js";

const THROUGHPUT = [
  { label: "Reads", color: "reads", of: (sample) => sample.rates?.readsPerSecond },
  { label: "Writes", color: "writes", of: (sample) => sample.rates?.writesPerSecond },
];
const LATENCY = [
  { label: "Read p50", color: "reads", of: (sample) => sample.readLatency?.p50 },
  { label: "p99", color: "reads", dashed: true, of: (sample) => sample.readLatency?.p99 },
  { label: "Write p50", color: "writes", of: (sample) => sample.writeLatency?.p50 },
  { label: "p99", color: "writes", dashed: true, of: (sample) => sample.writeLatency?.p99 },
];

/** Returns the tone, the headline and the explanation of the cluster's health. */
function verdict({ available, pdAvailable, findingCount, regions, stores, members }) {
  if (!pdAvailable) {
    const explanation =
      "The placement driver does not respond: it is electing a leader, is overloaded, or has lost its majority. " +
      "The data below is the last known state.";
    return ["bad", "The cluster is unavailable from this node", explanation];
  }
  const total = plural(
    Object.values(regions).reduce((sum, count) => sum + count, 0),
    "region",
  );
  const active = stores.filter((store) => store.lifecycle !== "DECOMMISSIONED");
  const unreachable = members.filter(({ state }) => state === "UNREACHABLE").map(({ address }) => address);
  const running = active.filter(({ state, address }) => state === "UP" && !unreachable.includes(address));
  const up = `${running.length} of ${plural(active.length, "node")} up.`;
  if (!available) {
    return [
      "bad",
      "Some regions are unavailable or very slow",
      `${up} ${regions.UNAVAILABLE ?? 0} of ${total} failed the check.`,
    ];
  }
  if (findingCount > 0) {
    const degraded = regions.UNDER_REPLICATED ? `${regions.UNDER_REPLICATED} of ${total} short of a replica.` : "";
    return ["warn", "The cluster is serving all keys, but needs attention", `${up} ${degraded}`];
  }
  return ["good", "The cluster is healthy", `${up} ${total} serving reads and writes.`];
}

function Health({ cluster, stale }) {
  const [tone, headline, explanation] = stale ? ["", "The health of the cluster is unknown"] : verdict(cluster);
  const omitted = cluster.findingCount - cluster.findings.length;
  const findings = html`
    <details>
      <summary>${plural(cluster.findingCount, "finding")}</summary>
      <ul>
        ${cluster.findings.map((finding) => html`<li>${capitalize(finding)}</li>`)}
        ${omitted > 0 && html`<li>${integer(omitted)} more; see <a href="#regions?unhealthy=true">Regions</a></li>`}
      </ul>
    </details>`;
  return html`
    <section class="notice health ${tone}">
      <header><h2 aria-live="polite">${headline}</h2><small>Checked at ${timestamp(cluster.checked)}</small></header>
      <p>${explanation}</p>
      ${cluster.findingCount > 0 && findings}
    </section>`;
}

/** Returns the tone and the name of a node's state. A PD member is probed, so its state is the more recent. */
function nodeState({ store, member }) {
  if (store && store.lifecycle !== "ACTIVE") return ["", enumName(store.lifecycle)];
  if (store && store.state !== "UP") return ["bad", enumName(store.state)];
  if (member && member.state !== "UP") return [member.state === "JOINING" ? "warn" : "bad", enumName(member.state)];
  if (store?.stats?.writable === false) return ["bad", "Rejects writes"];
  return store?.stats?.impairment ? ["warn", "Impaired"] : ["good", "Up"];
}

function Nodes({ cluster: { stores, members, leaders }, known }) {
  const rows = [
    ...stores.map((store) => ({ store, member: members.find((member) => member.address === store.address) })),
    ...members
      .filter(({ address }) => !stores.some((store) => store.address === address))
      .map((member) => ({ member })),
  ];
  function state(node) {
    const [tone, name] = known ? nodeState(node) : ["", "Unknown"];
    return html`<${Badge} tone=${tone}>${name}<//>`;
  }
  const roles = ({ store, member }) =>
    [store && `Store ${store.id}`, member && (member.leader ? "PD leader" : "PD member")].filter(Boolean).join(", ");
  const statistic = (title, of) => ({
    title,
    style: "number",
    cell: ({ store }) => (store?.stats ? of(store.stats, store.id) : "–"),
  });
  const columns = [
    { title: "Address", cell: ({ store, member }) => html`<code>${(store ?? member).address || "replaced"}</code>` },
    { title: "State", cell: state },
    { title: "Roles", cell: roles },
    { title: "Version", cell: ({ store, member }) => (store ?? member).version?.software },
    statistic("Replicas", (stats) => integer(stats.regionCount)),
    statistic("Leaders", (_, id) => integer(leaders[id] ?? 0)),
    statistic("Reads/s", (stats) => rate(stats.rates.readsPerSecond)),
    statistic("Writes/s", (stats) => rate(stats.rates.writesPerSecond)),
    statistic("Free disk", (stats) => size(stats.availableBytes)),
  ];
  return html`<${Table} label="Nodes" columns=${columns} rows=${rows} empty="No nodes are known." />`;
}

const EVENT_COLUMNS = [
  { title: "Time", cell: (event) => timestamp(event.time) },
  {
    title: "Severity",
    cell: ({ severity }) => html`<${Badge} tone=${severity === "WARNING" ? "warn" : ""}>${enumName(severity)}<//>`,
  },
  { title: "Event", style: "wide", cell: (event) => capitalize(event.message) },
];

const Plot = (props) => html`
  <${Card} title=${props.label}>
    ${props.samples.length ? html`<${LineChart} ...${props} />` : html`<${Empty}>No samples yet.<//>`}
  <//>`;

export function Overview() {
  const query = useClusterView("overview", {});
  const content = (cluster) => html`
    <${Health} cluster=${cluster} stale=${query.error} />
    <div class="columns ${cluster.pdAvailable ? "" : "stale"}">
      <${Plot} label="Requests per second" samples=${cluster.activity} series=${THROUGHPUT} format=${compact} />
      <${Plot} label="Latency in the stores" samples=${cluster.activity} series=${LATENCY} format=${duration} />
    </div>
    <${Card} title="Nodes"><${Nodes} cluster=${cluster} known=${cluster.pdAvailable && !query.error} /><//>
    <${Card} title="Recent events">
      <div class="short">
        <${Table} label="Events" columns=${EVENT_COLUMNS} rows=${cluster.events} empty="No events yet." />
      </div>
    <//>`;
  return html`<${Loaded} query=${query}>${content}<//>`;
}
