// The nodes on the overview page: all of them, and the details of the one that serves the page.
import { html } from "./preact.js";
import { Badge, Card, Facts, Table } from "./components.js";
import { duration, enumName, integer, percent, plural, rate, size, timestamp } from "./format.js";

/** Returns the rate of rejected requests, for all reasons together. */
export const rejected = (rates) => Object.values(rates.rejectedByReason).reduce((sum, each) => sum + each, 0);

const REACHABILITY = {
  REACHABLE: ["good", "Reachable"],
  UNREACHABLE: ["bad", "Unreachable"],
  NOT_PROBED: ["", "Not probed"],
};

/** @param {string[]} state the tone and the name */
const badge = ([tone, name]) => html`<${Badge} tone=${tone}>${name}<//>`;
const addressCell = (address) => html`<code>${address || "replaced"}</code>`;
const cpu = ({ cpuUsedCores, cpuCores }) => percent(Math.min(1, cpuUsedCores / cpuCores));
const heap = ({ heapUsedBytes, heapMaxBytes }) => `${size(heapUsedBytes)} / ${size(heapMaxBytes)}`;
const resident = ({ residentBytes }) => (residentBytes ? size(residentBytes) : "–");
const uptime = (process) => duration(Math.max(1_000, process.uptime - (process.uptime % 1_000)));

/** Returns the tone and the name of a node's state. A PD member is probed, so its state is the more recent. */
function nodeState({ store, member }) {
  if (store && store.lifecycle !== "ACTIVE") return ["", enumName(store.lifecycle)];
  if (store?.stats?.inconsistencies?.length) return ["bad", "Inconsistent"];
  if (store && store.state !== "UP") return ["bad", enumName(store.state)];
  if (member && member.state !== "UP") return [member.state === "JOINING" ? "warn" : "bad", enumName(member.state)];
  if (store?.stats?.writable === false) return ["bad", "Rejects writes"];
  return store?.stats?.impairment ? ["warn", "Impaired"] : ["good", "Up"];
}

/** Unless the data is `current`, the table shows the time of each node's last report instead of its state. */
export function Nodes({ cluster: { stores, members, leaders }, current }) {
  const rows = [
    ...stores.map((store) => ({ store, member: members.find((member) => member.address === store.address) })),
    ...members
      .filter(({ address }) => !stores.some((store) => store.address === address))
      .map((member) => ({ member })),
  ];
  const roles = ({ store, member }) =>
    [store && `Store ${store.id}`, member && (member.leader ? "PD leader" : "PD member")].filter(Boolean).join(", ");
  const statistic = (title, of) => ({
    title,
    style: "number",
    cell: ({ store }) => (store?.stats ? of(store.stats, store) : "–"),
  });
  // The last report of a stopped store describes a process that no longer exists.
  const usage = (title, of) =>
    statistic(title, ({ process }, { state }) => (process && state === "UP" ? of(process) : "–"));
  const columns = [
    { title: "Address", cell: ({ store, member }) => addressCell((store ?? member).address) },
    current
      ? { title: "State", cell: (node) => badge(nodeState(node)) }
      : { title: "As of", cell: ({ store }) => (store?.lastHeartbeat ? timestamp(store.lastHeartbeat) : "–") },
    { title: "Roles", cell: roles },
    { title: "Version", cell: ({ store, member }) => (store ?? member).version?.software },
    usage("Uptime", uptime),
    usage("CPU", cpu),
    usage("Heap", heap),
    usage("Resident", resident),
    statistic("Free disk", (stats) => size(stats.availableBytes)),
  ];
  const load = [
    columns[0],
    statistic("Replicas", (stats) => integer(stats.regionCount)),
    statistic("Leaders", (_, { id }) => integer(leaders[id] ?? 0)),
    statistic("Reads/s", (stats) => rate(stats.rates.readsPerSecond)),
    statistic("Writes/s", (stats) => rate(stats.rates.writesPerSecond)),
    statistic("Failed/s", (stats) => rate(stats.rates.failedPerSecond)),
    statistic("Rejected/s", (stats) => rate(rejected(stats.rates))),
  ];
  const loadCard = html`
    <${Card} title="Load by node">
      <${Table} label="Load" columns=${load} rows=${rows.filter(({ store }) => store)} empty="No stores are known." />
    <//>`;
  return html`
    <${Card} title=${current ? "Nodes" : "Nodes (last known)"}>
      <${Table} label="Nodes" columns=${columns} rows=${rows} empty="No nodes are known." />
    <//>
    ${current && loadCard}`;
}

function Replicas({ store }) {
  function leader({ leader }) {
    if (!store.started) return badge(["warn", "Not started"]);
    return badge(leader ? ["good", leader === store.id ? "This store" : `Store ${leader}`] : ["bad", "No leader"]);
  }
  const columns = [
    { title: "Region", cell: (replica) => replica.region },
    { title: "Stores", cell: (replica) => replica.stores.toSorted((a, b) => a - b).join(", ") },
    { title: "Leader", cell: leader },
  ];
  const summary = `${integer(store.leaderlessCount)} of ${plural(store.replicaCount, "replica")} without a leader`;
  const listed = store.replicas.length < store.replicaCount ? `; ${store.replicas.length} listed` : "";
  return html`
    <${Card} title="Local replicas" actions=${html`<small>${summary}${listed}</small>`}>
      <div class="short">
        <${Table} label="Local replicas" columns=${columns} rows=${store.replicas} empty="No replicas to list." />
      </div>
    <//>`;
}

const PEER_COLUMNS = [
  { title: "Address", cell: (peer) => addressCell(peer.address) },
  { title: "From this node", cell: (peer) => badge(REACHABILITY[peer.reachability]) },
];

/** Shows what the serving node knows without a quorum. Its child is the chart of its requests. */
export function LocalNode({ node: { address, process, peers, store }, starting, children }) {
  const facts = {
    Address: addressCell(address),
    Store: store && store.id !== "0" && store.id,
    Uptime: uptime(process),
    CPU: `${cpu(process)} of ${plural(process.cpuCores, "core")}`,
    Heap: heap(process),
    Resident: resident(process),
    "Free disk": store && size(store.availableBytes),
  };
  return html`
    <${Card} title="This node" actions=${badge(starting ? ["warn", "Up, waiting to join"] : ["good", "Up"])}>
      <${Facts} items=${facts} />
    <//>
    <div class="columns ${store ? "three" : ""}">
      <${Card} title="Other nodes">
        <div class="short">
          <${Table} label="Other nodes" columns=${PEER_COLUMNS} rows=${peers} empty="No other nodes are known." />
        </div>
      <//>
      ${store && [html`<${Replicas} store=${store} />`, children]}
    </div>`;
}
