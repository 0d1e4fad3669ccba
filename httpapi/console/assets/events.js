// Puts history events into words.

import { undo } from "./commands.js";
import { h } from "./dom.js";
import { count, number, separated } from "./format.js";
import { at, card, empty, feed, link, name, none, nsqdLink, quiet, sortedBy, table, topicLink } from "./widgets.js";

// For each kind: the noun that a group counts, what happened to it, and the tone if it has one.
const kinds = {
  topic_created: ["topic", "created"],
  topic_deleted: ["topic", "deleted", "warning"],
  topic_idle: ["topic", "left without an nsqd", "warning"],
  channel_created: ["channel", "created"],
  channel_deleted: ["channel", "deleted", "warning"],
  tombstoned: ["tombstone", "set", "warning"],
  unregistered: ["registration", "withdrawn"],
  nsqd_connected: ["nsqd", "connected", "ok"],
  nsqd_disconnected: ["nsqd", "disconnected"],
  nsqd_cut: ["nsqd", "lost a connection", "warning"],
  nsqd_expired: ["nsqd", "did not reconnect"],
  nsqd_silent: ["nsqd", "stopped sending PINGs"],
  nsqd_heard: ["nsqd", "resumed sending PINGs", "ok"],
  nsqd_drained: ["nsqd", "drained"],
  nsqd_undrained: ["nsqd", "undrained"],
  replica_started: ["replica", "started", "ok"],
  replica_lost: ["replica", "went down", "problem"],
  replica_back: ["replica", "came back", "ok"],
};

const kindOf = (event) => kinds[event.kind] ?? ["event", event.kind];
export const toneOf = (event) => (event.unlisted ? "problem" : kindOf(event)[2] ?? "neutral");

// isRequest reports whether an event's address and caller describe an HTTP client.
const isRequest = (e) =>
  ["tombstoned", "nsqd_drained", "nsqd_undrained"].includes(e.kind) || (e.topic !== "" && e.producer === "");

const isSession = (e) => e.topic === "" && e.producer !== "" && !isRequest(e);

// actor names who caused an event, as far as the history knows.
function actor(e) {
  if (!isRequest(e)) return e.topic && e.kind !== "topic_idle" ? nsqdLink(e.producer) : null;
  if (e.caller === "expiry" && !e.address) return "automatic expiry";
  if (e.caller && e.address) return [h("strong", null, name(e.caller)), " from ", name(e.address)];
  return e.address || e.caller ? name(e.address || e.caller) : null;
}

// byWhom completes a sentence such as "Deleted" with the time and the actor of an event, if any.
export const byWhom = (e) => e && [" at ", at(e.time), actor(e) && [" by ", actor(e)]];

// departure says when and how an nsqd left.
export function departure(e) {
  if (!e) return "Disconnected";
  return e.kind === "nsqd_expired"
    ? ["Lost its connection, and its grace period ended at ", at(e.time)]
    : ["Disconnected at ", at(e.time)];
}

// subject names what an event affected.
function subject(e) {
  const topic = e.topic && [topicLink(e.topic), e.channel && [quiet(" / "), name(e.channel)]];
  if (e.kind === "tombstoned") return [nsqdLink(e.producer), " on ", topic];
  return topic || (e.producer ? nsqdLink(e.producer) : name(e.replica));
}

// summary describes n events like the given one, as in "3 topics deleted". more means that there
// may have been others.
export function summary(event, n = 1, more = false) {
  const [noun, verb] = kindOf(event);
  if (n > 1) return `${more ? "At least " : ""}${count(n, noun)} ${verb}`;
  return `${noun === "nsqd" ? noun : noun[0].toUpperCase() + noun.slice(1)} ${verb}`;
}

// circumstances says who requested an event, or what it meant for lookups.
function circumstances(event, replicas) {
  if (event.unlisted) return "removed from lookups";
  if (isSession(event)) {
    const names = replicas.length > 2 ? count(replicas.length, "replica") : separated(replicas.map(name), " and ");
    return toneOf(event) === "ok" ? ["to ", names] : ["on ", names, ", still listed"];
  }
  if (event.kind === "topic_idle") return ["last held by ", nsqdLink(event.producer)];
  return actor(event) && ["by ", actor(event)];
}

// groupDetails names the examples of a group and, if all its events share them, the circumstances.
export function groupDetails({ count: total, more, examples, replicas }) {
  const [first] = examples;
  const shared = (total === 1 || isRequest(first) || isSession(first)) && circumstances(first, replicas);
  const named = total > examples.length ? examples.slice(0, 2) : examples;
  return [
    separated(named.map(subject), ", "),
    total > named.length && (more ? " and others" : ` and ${number(total - named.length)} more`),
    shared && [" · ", shared],
  ];
}

const keyOf = (e) => [e.index, e.kind, e.topic, e.channel, e.producer].join(" ");

// historyCard shows the newest events of a topic or an nsqd. filter selects them in the history view.
export function historyCard({ found, rows }, filter) {
  const item = (e) => {
    const subjectIsClear = (filter.nsqd && !e.topic) || (filter.topic === e.topic && !e.channel && !e.producer);
    const details = [!subjectIsClear && subject(e), circumstances(e, e.replicas)].filter(Boolean);
    return {
      key: keyOf(e),
      tone: toneOf(e),
      title: summary(e),
      time: e.time,
      details: separated(details, " · "),
      action: undo(e, filter.topic),
    };
  };
  return card("history", "History", found > 0 && link({ view: "history", ...filter }, count(found, "event")),
    found > 0 ? feed(rows.map(item)) : empty("No events."));
}

export function eventTable(events, route) {
  if (events.length === 0) return empty("No event matches.");
  return table([
    { title: "Time", style: "time", sort: "time", cell: (e) => at(e.time) },
    { title: "Event", style: "name", sort: "kind", cell: (e) => h("span", { class: `dot ${toneOf(e)}` }, summary(e)) },
    { title: "Subject", style: "subject", sort: "subject", cell: subject },
    { title: "Details", cell: (e) => [circumstances(e, e.replicas) ?? none(), undo(e)] },
  ], events, keyOf, sortedBy(route));
}
