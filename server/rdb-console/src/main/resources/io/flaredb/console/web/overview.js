// The overview page: health, load, nodes and events.
import { html } from "./preact.js";
import { POLL_MS, useQuery } from "./api.js";
import { LineChart } from "./charts.js";
import { Badge, Card, Empty, Loaded, Table } from "./components.js";
import { capitalize, compact, duration, enumName, integer, plural, rate, timestamp } from "./format.js";
import { LocalNode, Nodes, rejected } from "./nodes.js";

const THROUGHPUT = [
  { label: "Reads", color: "reads", of: (sample) => sample.rates?.readsPerSecond },
  { label: "Writes", color: "writes", of: (sample) => sample.rates?.writesPerSecond },
];
const FAILED = { label: "Failed", color: "failed", of: (sample) => sample.rates?.failedPerSecond };
const REJECTED = { label: "Rejected", color: "rejected", of: (sample) => sample.rates && rejected(sample.rates) };
/** The chart of errors has a line for each of the most frequent reasons. */
const REASON_COLORS = ["warn", "reads", "good"];
const REQUESTS = [
  ...THROUGHPUT,
  { label: "Conflicts", color: "warn", dashed: true, of: (sample) => sample.rates?.conflictsPerSecond },
];
/** Dashes distinguish failures from writes, whose color is similar. */
const ALL_RATES = [...THROUGHPUT, ...[FAILED, REJECTED].map((series) => ({ ...series, dashed: true }))];
/** The verdict averages over this many samples, because rejections come in bursts. */
const RECENT_SAMPLES = 5;
/** A smaller share of errors does not change the verdict. */
const MIN_ERROR_SHARE = 0.01;
const LATENCY = [
  { label: "Read p50", color: "reads", of: (sample) => sample.readLatency?.p50 },
  { label: "p99", color: "reads", dashed: true, of: (sample) => sample.readLatency?.p99 },
  { label: "Write p50", color: "writes", of: (sample) => sample.writeLatency?.p50 },
  { label: "p99", color: "writes", dashed: true, of: (sample) => sample.writeLatency?.p99 },
];

/** Returns the reasons for which requests were rejected in some samples, the most frequent first. */
function reasonsOf(samples) {
  const totals = new Map();
  for (const [reason, rate] of samples.flatMap(({ rates }) => Object.entries(rates.rejectedByReason))) {
    totals.set(reason, (totals.get(reason) ?? 0) + rate);
  }
  return [...totals.keys()].sort((a, b) => totals.get(b) - totals.get(a));
}

function errorSeries(samples) {
  const reasons = reasonsOf(samples);
  const lines = reasons.slice(0, REASON_COLORS.length).map((reason, index) => ({
    label: reason,
    color: REASON_COLORS[index],
    dashed: true,
    of: ({ rates }) => rates && (rates.rejectedByReason[reason] ?? 0),
  }));
  return [FAILED, REJECTED, ...lines];
}

/** Returns the headline and the explanation if many recent requests have failed or were rejected. */
function requestTrouble(activity) {
  const recent = activity.slice(-RECENT_SAMPLES);
  const [reads, writes, failures, rejections] = ALL_RATES.map(
    ({ of }) => recent.reduce((sum, sample) => sum + of(sample), 0) / Math.max(1, recent.length),
  );
  if (failures + rejections < Math.max(1, MIN_ERROR_SHARE * (reads + writes))) return null;
  const [reason] = reasonsOf(recent);
  return [
    rejections > failures ? "The cluster is rejecting requests" : "Requests are failing",
    `In the last 10 s, ${rate(rejections)} requests per second were rejected and ${rate(failures)} failed.` +
      (reason ? ` The most frequent reason is ${reason}.` : ""),
  ];
}

/** Returns the tone, the headline and the explanation of the cluster's health. */
function verdict({ available, pdAvailable, findingCount, advice, regions, stores, members, activity }) {
  if (!pdAvailable) {
    const guess =
      "The placement driver does not respond: it is electing a leader, is overloaded, or has lost its majority.";
    const explanation = `${advice.length ? "" : guess} The figures of this node are current.`;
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
  const trouble = requestTrouble(activity);
  if (trouble) return ["warn", trouble[0], `${up} ${trouble[1]}`];
  if (findingCount > 0) {
    const degraded = regions.UNDER_REPLICATED ? `${regions.UNDER_REPLICATED} of ${total} short of a replica.` : "";
    return ["warn", "The cluster is serving all keys, but needs attention", `${up} ${degraded}`];
  }
  return ["good", "The cluster is healthy", `${up} ${total} serving reads and writes.`];
}

/**
 * Shows the commands in a sentence, which stand in single quotes, as code.
 * @param {string} text
 */
const withCommands = (text) =>
  capitalize(text)
    .split(/'(flaredb [^']*)'/)
    .map((part, index) => (index % 2 ? html`<code>${part}</code>` : part));

/** @param {{ advice: { situation: string, risk: string, steps: string[], guide: string } }} props */
const Advice = ({ advice }) => html`
  <dl class="advice">
    <dt>Cause</dt>
    <dd><strong>${capitalize(advice.situation)}.</strong></dd>
    <dt>At risk</dt>
    <dd>${capitalize(advice.risk)}.</dd>
    <dt>Next</dt>
    <dd><ol>${advice.steps.map((step) => html`<li>${withCommands(step)}.</li>`)}</ol></dd>
    <dt>Guide</dt>
    <dd><code>${advice.guide}</code></dd>
  </dl>`;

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
      ${!stale && cluster.advice.map((advice) => html`<${Advice} advice=${advice} />`)}
      ${cluster.findingCount > 0 && findings}
    </section>`;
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

const Events = ({ title, events }) => html`
  <${Card} title=${title}>
    <div class="short"><${Table} label="Events" columns=${EVENT_COLUMNS} rows=${events} empty="No events yet." /></div>
  <//>`;

function Cluster({ cluster, current }) {
  const samples = cluster.activity;
  const suffix = current ? "" : " (last known)";
  return html`
    <div class="stack ${current ? "" : "stale"}">
      <div class="columns three">
        <${Plot} label="Requests per second${suffix}" samples=${samples} series=${REQUESTS} format=${compact} />
        <${Plot} label="Errors per second${suffix}" samples=${samples} series=${errorSeries(samples)} format=${compact} />
        <${Plot} label="Latency in the stores${suffix}" samples=${samples} series=${LATENCY} format=${duration} />
      </div>
      <${Nodes} cluster=${cluster} current=${current} />
      <${Events} title="Recent events${suffix}" events=${cluster.events} />
    </div>`;
}

/** Returns whether the serving node sees an outage by itself, before a health check has timed out. */
const seesOutage = (node) =>
  node?.store?.leaderlessCount > 0 || Boolean(node?.peers.some((peer) => peer.reachability === "UNREACHABLE"));

/** Replaces the result of the health check while there is none. */
function Waiting({ starting, node }) {
  const isNew = !node?.store || node.store.id === "0";
  const [headline, explanation] = starting
    ? [
        "This node is waiting to join its cluster",
        `It needs a majority of the placement driver's members.${isNew ? " A new cluster needs “flaredb init”." : ""}`,
      ]
    : ["Checking the cluster…", "The health check has not ended yet."];
  return html`
    <section class="notice health warn">
      <header><h2 aria-live="polite">${headline}</h2></header>
      <p>${explanation} ${node && "This page shows what this node knows by itself."}</p>
      ${starting && !isNew && html`<p>For advice, run <code>flaredb health --endpoints ${node.address}</code>.</p>`}
    </section>`;
}

export function Overview() {
  const query = useQuery("overview", {}, ({ starting, node, cluster }) =>
    cluster || starting || seesOutage(node) ? POLL_MS : 250,
  );
  function content({ starting, node, cluster }) {
    if (!cluster && !starting && !seesOutage(node)) return html`<p class="empty" role="status">Loading…</p>`;
    const current = Boolean(cluster?.pdAvailable) && !query.error;
    const local = () => html`
      <${LocalNode} node=${node} starting=${starting}>
        <${Plot} label="Local requests per second" samples=${node.activity} series=${ALL_RATES} format=${compact} />
      <//>`;
    const isKnown = current || cluster?.stores.length > 0;
    const unknown = html`<p class="notice">This console has no earlier state of the whole cluster.</p>`;
    return html`
      ${cluster && html`<${Health} cluster=${cluster} stale=${query.error} />`}
      ${!cluster && !query.error && html`<${Waiting} starting=${starting} node=${node} />`}
      ${node && !current && !query.error && local()}
      ${cluster && (isKnown ? html`<${Cluster} cluster=${cluster} current=${current} />` : unknown)}`;
  }
  return html`<${Loaded} query=${query}>${content}<//>`;
}
