// Explains why /lookup does or does not return an nsqd for a topic.

import { byWhom, departure } from "./events.js";
import { age, duration } from "./format.js";
import { isUnconfirmed, whyUnconfirmed } from "./nsqds.js";
import {
  at, card, chips, empty, filterBox, filterTabs, mark, nsqdLink, pager, quiet, sortedBy, table, tag, topicLink,
} from "./widgets.js";

// For each reason: its tone, its label and its explanation.
const reasons = {
  registered: ["ok", "Listed", (r) => chips(r.channels)],
  interrupted: ["warning", "Listed", (r) => [
    "Its connection was interrupted", r.cause && [" at ", at(r.cause.time)], ". It stays listed for the grace period.",
  ]],
  tombstoned: ["warning", "Tombstoned", (r) => [
    "Hidden", byWhom(r.cause), ".", r.expires && ` The tombstone expires in ${duration(-age(r.expires))}.`,
  ]],
  inactive: ["problem", "Inactive", (r) => [
    "Unlisted", r.cause && [" at ", at(r.cause.time)], " because it stopped sending PINGs. It may be frozen.",
  ]],
  gone: ["problem", "Offline", (r) => [departure(r.cause), r.cause && quiet(` (${duration(age(r.cause.time))} ago)`)]],
  deleted: ["problem", "Topic deleted", (r) => ["Deleted from the registry", byWhom(r.cause), "."]],
  unregistered: ["neutral", "Unregistered", (r) => ["The topic was deleted on the nsqd at ", at(r.cause.time), "."]],
  not_registered: ["neutral", "Not registered", (r) => [
    "It has not registered this topic", r.cause && [" since it connected at ", at(r.cause.time)], ".",
  ]],
};

const lists = {
  nsqds: {
    title: "nsqds",
    column: { title: "nsqd", style: "name", sort: "name", cell: (r) => nsqdLink(r.nsqd) },
    placeholder: "Check any nsqd",
    nothing: "No nsqd is known to have this topic.",
  },
  topics: {
    title: "Topics",
    column: { title: "Topic", style: "name", sort: "name", cell: (r) => topicLink(r.topic) },
    placeholder: "Filter by name",
    nothing: "This nsqd is not known to have any topic.",
  },
};

// registrations shows the "nsqds" of a topic or the "topics" of an nsqd.
export function registrations(id, page, route, status) {
  const { title, column, placeholder, nothing } = lists[id];
  const tools = [
    filterTabs(route, [
      ["All", null, page.listed + page.missing],
      ["In lookups", "listed", page.listed],
      ["Not in lookups", "missing", page.missing],
    ]),
    filterBox(route, placeholder),
  ];
  const state = (r) => {
    const [tone, label] = reasons[r.reason];
    // As in the list of nsqds, one that has left is offline only if a finding misses it.
    const isOffline = status.findings.some((f) => f.offline?.some((n) => n.producer === r.nsqd));
    return r.reason === "gone" && !isOffline ? mark("neutral", "Former") : mark(tone, label);
  };
  const details = (r) => [
    isUnconfirmed(r.reason, status) ? whyUnconfirmed : reasons[r.reason][2](r),
    r.lacks.count > 0 && [" ", tag("warning", "lacks"), " ", chips(r.lacks, "warning")],
    r.drained && [" ", tag("neutral", r.reason === "gone" ? "stopped on purpose" : "drained")],
  ];
  const columns = [
    column,
    { title: "Lookup", style: "state", sort: "state", cell: state },
    { title: "Channels, or why it is missing", cell: details },
  ];
  return card(id, title, tools,
    page.found > 0
      ? table(columns, page.rows, (r) => `${r.topic} ${r.nsqd}`, sortedBy(route))
      : empty(route.q || route.filter ? "Nothing matches." : nothing),
    pager(route, page));
}
