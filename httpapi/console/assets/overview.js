// The overview, which fits one screen.

import { charts } from "./charts.js";
import { h } from "./dom.js";
import { groupDetails, summary, toneOf } from "./events.js";
import { absence, findings } from "./findings.js";
import { now, number } from "./format.js";
import { mayOmitOffline } from "./nsqds.js";
import { replicas } from "./replicas.js";
import { href } from "./route.js";
import { card, empty, feed, link, name } from "./widgets.js";

export function overview(data, route, redraw) {
  const { status, dashboard } = data;
  // Without a leader, a warning holds advice that matters too, such as to leave the last replica running.
  const isUrgent = (f) => f.severity === "problem" || (f.severity === "warning" && status.leader === "");
  const advice = findings(data, () => true, isUrgent);
  if (!dashboard) return [advice, replicas(status, route)];
  return [
    advice,
    h("div", { class: "board", "data-key": "board" },
      counts(status, dashboard),
      replicas(status, route, dashboard.sessions),
      charts(dashboard.activity, status, redraw),
      recentEvents(dashboard, status)),
  ];
}

function counts(status, { topics, nsqds }) {
  const { registry, findings } = status;
  // A count is colored only if a finding is about it, because topics may be declared ahead of time
  // and nsqds may be stopped on purpose.
  const tone = (kind) => findings.find((f) => f.kind === kind && f.severity !== "note")?.severity;
  const part = (n, view, filter, text, style, more) =>
    n > 0 && h("a", { href: href({ view, filter }), class: style }, `${number(n)}${more ? "+" : ""} ${text}`);
  const tile = (view, n, noun, ...parts) => h("div", { class: "tile" },
    h("a", { class: "total", href: href({ view }) }, h("b", null, number(n)), " ", n === 1 ? noun : `${noun}s`),
    h("div", { class: "parts" }, parts));
  return h("section", { id: "counts", "aria-label": "Counts" },
    tile("nsqds", nsqds.all - nsqds.gone, "nsqd",
      part(nsqds.offline, "nsqds", "offline", "offline", tone("nsqd_gone"), mayOmitOffline(status)),
      part(nsqds.impaired, "nsqds", "impaired", registry.overlay ? "unconfirmed or impaired" : "impaired", "warning"),
      part(nsqds.drained, "nsqds", "drained", "drained")),
    tile("topics", topics.all, "topic",
      part(topics.idle, "topics", "idle", "without nsqds", tone("nsqd_gone") === "problem" && "problem"),
      part(topics.tombstoned, "topics", "tombstoned", "with tombstones")),
    tile("topics", registry.channels, "channel"));
}

function recentEvents({ events, activity }, status) {
  // The history records the loss of a replica late, and only while there is a quorum. A replica that is
  // absent now therefore gets an item from the status, which replaces that record.
  const absent = status.members.filter((m) => m.gone_ms > 0).map((member) => {
    const newest = events.find((g) => g.examples[0].kind.startsWith("replica_") && g.replicas.includes(member.name));
    return { member, record: newest?.examples[0].kind === "replica_lost" ? newest : null };
  });
  const groups = events.filter((g) => absent.filter((a) => a.record === g).length < g.count).map(groupItem);
  // The times come from the clocks of different leaders, so they may contradict the order of the log.
  groups.forEach((item, i) => (item.order = Math.min(Date.parse(item.time), groups[i - 1]?.order ?? Infinity)));
  const order = (item) => item.order ?? Date.parse(item.time);
  const items = [...groups, ...absent.map((a) => absenceItem(a, status)), ...electionItems(activity.elections)]
    .sort((a, b) => order(b) - order(a));
  return card("events", "Recent events", link({ view: "history" }, "History"),
    items.length > 0 ? feed(items) : empty("Nothing has happened yet."));
}

function groupItem(group) {
  const [newest] = group.examples;
  const route = {
    view: "history",
    kind: newest.kind,
    filter: newest.unlisted && "unlisted",
    since: group.since,
    until: newest.time,
  };
  return {
    key: [newest.kind, newest.unlisted, newest.index].join(" "),
    time: newest.time,
    tone: toneOf(newest),
    title: link(route, summary(newest, group.count, group.more)),
    details: groupDetails(group),
  };
}

function absenceItem({ member, record }, status) {
  // gone_ms restarts with this replica, so the record may be older.
  const since = Math.min(now() - member.gone_ms, record ? Date.parse(record.examples[0].time) : Infinity);
  return {
    key: `absent ${member.id}`,
    time: new Date(since).toISOString(),
    tone: "problem",
    title: absence(member, status) === "down" ? "Replica went down" : "Replica stopped responding",
    details: name(member.name),
  };
}

// electionItems groups the elections that followed each other within a minute, as the replica groups
// other events. The loss of a leader appears only until there is a new one.
function electionItems(elections) {
  const groups = [];
  for (const election of elections.filter((e) => e.leader)) {
    const group = groups.at(-1);
    if (group && Date.parse(election.time) - Date.parse(group.at(-1).time) <= 60e3) group.push(election);
    else groups.push([election]);
  }
  const items = groups.map((group) => {
    const { time, leader, term } = group.at(-1);
    const title = group.length > 1 ? `${group.length} leader elections` : "Leader elected";
    return { key: time, time, tone: "election", title, details: [name(leader), ` won term ${term}`] };
  });
  const { time, leader } = elections.at(-1) ?? {};
  if (leader === "") {
    items.push({ key: time, time, tone: "outage", title: "Leader lost", details: "No change can be committed" });
  }
  return items;
}
