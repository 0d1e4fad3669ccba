// The list of nsqds, and the table of nsqds that the search shares.

import { findings } from "./findings.js";
import { number } from "./format.js";
import {
  at, card, chips, empty, filterBox, filterTabs, heading, mark, name, none, nsqdLink, pager, quiet, sortedBy, table,
  tag,
} from "./widgets.js";

export function nsqdList(data, route) {
  const { nsqd_list: { counts, nsqds }, status } = data;
  const tools = [
    filterTabs(route, [
      ["All", null, counts.all],
      ["Online", "online", counts.online],
      ["Impaired", "impaired", counts.impaired],
      ["Drained", "drained", counts.drained],
      ["Offline", "offline", counts.offline, mayOmitOffline(status)],
      ["Former", "former", counts.gone - counts.offline],
    ]),
    filterBox(route, "Filter by address, host or zone"),
  ];
  const nothing = route.q || route.filter
    ? "No nsqd matches."
    : "No nsqd is connected. Add this replica to the -lookupd-tcp-address of each nsqd.";
  return [
    heading("nsqds"),
    route.filter === "offline" && findings(data, (f) => f.kind === "nsqd_gone"),
    card("nsqds", null, tools,
      nsqds.found > 0 ? nsqdTable(nsqds.rows, status, sortedBy(route)) : empty(nothing),
      pager(route, nsqds)),
  ];
}

// mayOmitOffline reports whether more nsqds may be offline than the history remembers.
export const mayOmitOffline = ({ findings }) => findings.some((f) => f.offline && f.what.startsWith("at least"));

const tones = { online: "ok", interrupted: "warning", inactive: "problem", gone: "problem" };

// stateTone leaves an nsqd uncolored if it is gone, and no finding misses it.
export const stateTone = (n) => (n.state === "gone" && !n.offline ? "neutral" : tones[n.state]);

// isUnconfirmed reports whether an nsqd may be connected to another replica, which an overlay cannot show.
export const isUnconfirmed = (state, status) => state === "interrupted" && status.registry.overlay;

export const whyUnconfirmed = "This replica serves its overlay, and does not know the connections to other replicas.";

function stateName(n, status) {
  if (isUnconfirmed(n.state, status)) return "unconfirmed";
  if (n.state !== "gone") return n.state;
  return n.offline ? "offline" : "former";
}

export const place = (n) => [n.region, n.zone].filter(Boolean).join(" / ");

export function nsqdState(n, status) {
  const hasConflict = (status.registry.conflicts ?? []).some((c) => c.producer === n.name);
  return [
    mark(stateTone(n), stateName(n, status)),
    n.drain && [" ", tag("neutral", n.drain.retired ? "retired" : "drained")],
    hasConflict && [" ", tag("warning", "address conflict")],
  ];
}

export function nsqdTable(nsqds, status, sorting) {
  const anyPresent = nsqds.some((n) => n.state !== "gone");
  const topics = (n) => (n.state === "gone" ? none() : number(n.topics));
  const zone = (n) => (place(n) ? name(place(n)) : none());
  const version = (n) => quiet(name(n.version || "–"));
  const replicas = (n) => {
    const isPartial = status.registry.overlay && n.state !== "gone";
    if (isPartial && n.replicas.length === 0) return quiet("unknown");
    return [chips({ first: n.replicas }), isPartial && quiet("others unknown")];
  };
  const hasOwnHostname = (n) => n.hostname && !n.name.startsWith(`${n.hostname}:`);
  const columns = [
    { title: "nsqd", style: "name", sort: "name", cell: (n) => nsqdLink(n.name) },
    { title: "State", style: "unbroken", sort: "-state", cell: (n) => nsqdState(n, status) },
    { title: "Since", style: "labeled", sort: "-since", cell: (n) => (n.cause ? at(n.cause.time) : none()) },
    anyPresent && { title: "Topics", style: "number labeled", sort: "-topics", cell: topics },
    anyPresent && { title: "Connected to", sort: "replicas", cell: replicas },
    nsqds.some(hasOwnHostname) && { title: "Host", style: "optional", sort: "host", cell: (n) => name(n.hostname) },
    nsqds.some(place) && { title: "Zone", style: "optional", sort: "zone", cell: zone },
    anyPresent && { title: "Version", style: "optional", sort: "version", cell: version },
  ];
  return table(columns.filter(Boolean), nsqds, (n) => n.name, sorting);
}
