// The view of one nsqd.

import { h } from "./dom.js";
import { byWhom, departure, historyCard } from "./events.js";
import { absence, findings } from "./findings.js";
import { count } from "./format.js";
import { isUnconfirmed, nsqdState, place, stateTone, whyUnconfirmed } from "./nsqds.js";
import { registrations } from "./registrations.js";
import { ago, at, card, heading, link, mark, name, none, notice, quiet, split, table } from "./widgets.js";

export function nsqdDetail(data, route) {
  const { nsqd: { nsqd, sessions, topics, history }, status } = data;
  const title = [link({ view: "nsqds" }, "nsqds"), quiet(" / "), name(nsqd?.name ?? route.nsqd)];
  return [
    heading(title, nsqd && [h("span", null, nsqdState(nsqd, status)), facts(nsqd)]),
    nsqd ? verdict(nsqd, topics, status) : notice("neutral", "This nsqd is not in the registry.",
      "It has never connected, or it left so long ago that the history no longer shows it. ",
      link({ view: "search", q: route.nsqd.replace(/:\d*$/, "") }, "Search for its host")),
    findings(data, (f) => f.what.split(/[ ,;]/).includes(nsqd?.name) || (nsqd?.offline && f.offline)),
    (nsqd || topics.found > 0 || history.found > 0) && split(
      registrations("topics", topics, route, status),
      sessions.length > 0 && connections(sessions, status),
      historyCard(history, { nsqd: nsqd?.name ?? route.nsqd })),
  ];
}

function facts(n) {
  const all = [["Host", n.hostname], ["HTTP port", n.http_port], ["Zone", place(n)], ["Version", n.version]];
  return h("dl", { class: "facts" }, all.filter(([, value]) => value)
    .map(([label, value]) => h("div", null, h("dt", null, label), h("dd", null, name(value)))));
}

function verdict(n, { lacking }, status) {
  const since = n.cause && [" at ", at(n.cause.time)];
  const drain = n.drain && [
    n.drain.retired ? " Retired" : " Drained", byWhom(n.drain.cause),
    n.drain.reason && [": ", name(n.drain.reason)], ".",
  ];
  if (isUnconfirmed(n.state, status)) {
    return notice("warning", "Not connected to this replica, but still in its lookups.", whyUnconfirmed, drain);
  }
  const connected = status.registry.overlay
    ? whyUnconfirmed
    : `It is connected to ${count(n.replicas.length, "replica")}.`;
  const [title, ...text] = {
    online: n.drain
      ? ["Consumers find it, but publishers do not."]
      : [`Online with ${count(n.topics, "topic")}.`, connected],
    interrupted: ["Not connected, but still in lookups.", "Its connection was interrupted", since,
      ". It stays listed for the grace period."],
    inactive: ["Not in any lookup.", "It was unlisted", since, " because it stopped sending PINGs. It may be frozen."],
    gone: ["Not in any lookup.", departure(n.cause), "."],
  }[n.state];
  if (n.state === "online" && lacking > 0) {
    return notice("warning", title, text, ` It lacks a channel of ${count(lacking, "topic")}.`, drain);
  }
  return notice(n.state === "online" && n.drain ? "neutral" : stateTone(n), title, text, drain);
}

// connections also lists the voters to which the nsqd is not connected.
function connections(sessions, status) {
  const unused = status.members
    .filter((m) => ["leader", "voter"].includes(m.role) && !sessions.some((s) => s.replica === m.name))
    .map((m) => ({ replica: m.name }));
  const rows = [...sessions, ...unused].sort((a, b) => a.replica.localeCompare(b.replica));
  const state = (s) => {
    if (status.registry.overlay && s.replica !== status.name) return mark("neutral", "unknown");
    if (!("orphan" in s)) return mark("neutral", "not connected");
    const absent = status.members.find((m) => m.name === s.replica && !m.alive);
    if (absent) return mark("warning", `replica ${absence(absent, status)}`);
    return s.orphan ? mark("warning", "interrupted") : mark("ok", "connected");
  };
  const lastHeard = (s) => s.last_heard && h("p", null, "heard ", ago(s.last_heard));
  // The side column is too narrow for a name, a state and an address in one line.
  return card("connections", "Connections", null, table([
    { title: "Replica", style: "name", cell: (s) => [name(s.replica), h("p", { class: "unbroken" }, state(s))] },
    { title: "From", cell: (s) => (s.remote_address ? quiet(name(s.remote_address), lastHeard(s)) : none()) },
  ], rows, (s) => `${s.replica} ${s.remote_address}`));
}
