// The table of replicas.

import { h } from "./dom.js";
import { absence } from "./findings.js";
import { count, day, duration, number, rounded } from "./format.js";
import { consoleOf } from "./health.js";
import { card, mark, name, none, quiet, sortedBy, table } from "./widgets.js";

// replicas shows the members of a status. sessions counts the nsqds of each, and may be missing.
export function replicas(status, route, sessions) {
  const ifAlive = (cell) => (m) => (m.alive && cell(m)) || none();
  // An overlay has only this replica's own sessions.
  const isUnknown = (m) => status.registry.overlay && m.id !== status.id;
  const milliseconds = (ms) => `${rounded(ms)} ms`;
  return card("replicas", null, null, table([
    { title: "Replica", sort: "name", cell: (m) => replicaName(m, status) },
    { title: "Role", sort: "role", cell: role },
    { title: "Health", sort: "health", cell: (m) => health(m, status) },
    {
      title: "Lag",
      style: "number labeled",
      sort: "-lag",
      hint: "How far the replica is behind the leader",
      cell: ifAlive(lag),
    },
    {
      title: "Commit",
      style: "number labeled",
      sort: "-commit",
      hint: "Median commit latency of the replica's last 15 batches of changes",
      cell: ifAlive((m) => status.leader && m.commit_ms && milliseconds(m.commit_ms)),
    },
    {
      title: "nsqds",
      style: "number labeled",
      sort: "-nsqds",
      hint: "nsqds that are connected to the replica",
      cell: ifAlive((m) => sessions && (isUnknown(m) ? quiet("unknown") : number(sessions[m.id] ?? 0))),
    },
    { title: "Address", style: "optional", cell: (m) => quiet(name(m.addresses.http || "–")) },
    { title: "Version", style: "optional", sort: "version", cell: version },
  ], sorted(status.members, route.replicas_sort ?? "", sessions), (m) => m.id, sortedBy(route, "replicas_sort")));
}

// sorted sorts the members in the browser, because every response holds all of them.
function sorted(members, order, sessions) {
  const key = new Map([
    ["name", (m) => m.name],
    ["role", (m) => m.role],
    ["health", (m) => Number(m.health === "healthy")],
    ["lag", (m) => m.lag],
    ["commit", (m) => m.commit_ms ?? 0],
    ["nsqds", (m) => sessions?.[m.id] ?? 0],
    ["version", (m) => m.version],
  ]).get(order.replace(/^-/, ""));
  const sign = order.startsWith("-") ? -1 : 1;
  return key ? members.toSorted((a, b) => sign * ((key(a) > key(b)) - (key(a) < key(b)))) : members;
}

function replicaName(m, status) {
  const url = m.id !== status.id && m.alive && consoleOf(m);
  return h("strong", null, url ? h("a", { href: url }, name(m.name)) : name(m.name));
}

function role(m) {
  if (m.role !== "leader") return m.role;
  return [h("strong", null, "leader"), m.led_ms > 0 && quiet(` ${duration(m.led_ms)}`)];
}

function health(m, status) {
  // Findings are sorted by severity, so this is the worst one.
  const finding = status.findings.find((f) => f.severity !== "note" && f.where.includes(m.name));
  let text = m.health;
  if (!m.alive && m.health !== "of another cluster") text = absence(m, status);
  else if (m.health === "healthy") text = finding ? `has a ${finding.severity}` : m.cannot_lead || m.health;
  return [
    mark(finding?.severity ?? (text === "healthy" ? "ok" : "neutral"), text + (m.leaving ? ", leaving" : "")),
    m.gone_ms > 0 && quiet(` ${duration(m.gone_ms)}`),
  ];
}

function lag(m) {
  if (m.last_contact_ms < 0) return null;
  // Replicas report their positions at different moments, so entries in flight are not a lag.
  if (m.last_contact_ms < 2000) return "none";
  return m.lag > 0 ? `${number(m.lag)} ${m.lag === 1 ? "entry" : "entries"}` : duration(m.last_contact_ms);
}

function version(m) {
  const { mode, not_after: expiry, expiring_ca: ca } = m.cluster_tls;
  const hasTLS = mode !== "" && mode !== "off";
  const hint = [
    hasTLS && Date.parse(expiry) > 0 && `${ca ? `CA "${ca}"` : "certificate"} valid until ${day(expiry)}`,
    m.key && `key ${m.key}`,
    m.divergences > 0 && count(m.divergences, "divergence"),
  ];
  return h("span", { class: "quiet", title: hint.filter(Boolean).join(", ") }, m.version || "–", hasTLS && " · TLS");
}
