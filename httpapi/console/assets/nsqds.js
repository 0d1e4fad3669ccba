// The list of nsqds, and the table of nsqds that the search shares.

import { number } from "./format.js";
import {
  at, card, chips, empty, filterBox, filterTabs, heading, mark, name, none, nsqdLink, pager, quiet, table, tag,
} from "./widgets.js";

export function nsqdList({ nsqd_list: { counts, nsqds }, status }, route) {
  const tools = [
    filterTabs(route, [
      ["All", null, counts.all],
      ["Online", "online", counts.online],
      ["Impaired", "impaired", counts.impaired],
      ["Drained", "drained", counts.drained],
      ["Gone", "gone", counts.gone],
    ]),
    filterBox(route, "Filter by address, host or zone"),
  ];
  const nothing = route.q || route.filter
    ? "No nsqd matches."
    : "No nsqd is connected. Add this replica to the -lookupd-tcp-address of each nsqd.";
  return [
    heading("nsqds"),
    card("nsqds", null, tools, nsqds.found > 0 ? nsqdTable(nsqds.rows, status) : empty(nothing), pager(route, nsqds)),
  ];
}

const tones = { online: "ok", interrupted: "warning", inactive: "problem", gone: "problem" };

// stateTone leaves an nsqd uncolored if it was drained before it left, which is the orderly way.
export const stateTone = (n) => (n.state === "gone" && n.drain ? "neutral" : tones[n.state]);

export const place = (n) => [n.region, n.zone].filter(Boolean).join(" / ");

export function nsqdState(n, status) {
  const hasConflict = (status.registry.conflicts ?? []).some((c) => c.producer === n.name);
  return [
    mark(stateTone(n), n.state),
    n.drain && [" ", tag("neutral", "drained")],
    hasConflict && [" ", tag("warning", "address conflict")],
  ];
}

export function nsqdTable(nsqds, status) {
  const anyPresent = nsqds.some((n) => n.state !== "gone");
  const topics = (n) => (n.state === "gone" ? none() : number(n.topics));
  const hasOwnHostname = (n) => n.hostname && !n.name.startsWith(`${n.hostname}:`);
  const columns = [
    { title: "nsqd", style: "name", cell: (n) => nsqdLink(n.name) },
    { title: "State", cell: (n) => nsqdState(n, status) },
    { title: "Since", style: "labeled", cell: (n) => (n.cause ? at(n.cause.time) : none()) },
    anyPresent && { title: "Topics", style: "number labeled", cell: topics },
    anyPresent && { title: "Connected to", cell: (n) => chips({ first: n.replicas }) },
    nsqds.some(hasOwnHostname) && { title: "Host", style: "optional", cell: (n) => name(n.hostname) },
    nsqds.some(place) && { title: "Zone", style: "optional", cell: (n) => (place(n) ? name(place(n)) : none()) },
    anyPresent && { title: "Version", style: "optional", cell: (n) => quiet(name(n.version || "–")) },
  ];
  return table(columns.filter(Boolean), nsqds, (n) => n.name);
}
