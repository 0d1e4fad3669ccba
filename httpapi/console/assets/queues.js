// Presents a topic's queues, which the replica reads from the nsqds. See /queues in the HTTP reference.

import { showQueues } from "./commands.js";
import { h } from "./dom.js";
import { count, number, separated } from "./format.js";
import { card, empty, mark, name, none, quiet, table } from "./widgets.js";

// These bound the page for a topic with many channels or nsqds.
const maxCauses = 5;
const maxRows = 100;

const labels = {
  topic_paused: "topic paused",
  no_channel: "no channel",
  channel_paused: "paused",
  no_consumer: "no consumer",
  partly_consumed: "no consumer",
  channel_missing: "missing",
};

// Without waiting messages, the absence of a consumer or a channel holds nothing up.
const isHarmful = ({ cause, depth }) => depth > 0 || !["no_channel", "no_consumer", "partly_consumed"].includes(cause);

// queuesOf returns a topic's channels, with the largest backlog first. The topic's own queue is among
// them if it has something to show, and has no channel field.
function queuesOf(topic) {
  const own = topic.depth > 0 || topic.obstacles.length > 0 ? [topic] : [];
  return [...own, ...topic.channels].sort((a, b) => b.depth - a.depth);
}

// deliveryNotice says what stops delivery. It returns null if nothing does, or before the first response.
export function deliveryNotice({ topic, unanswered }) {
  if (!topic) return null;
  const obstacles = queuesOf(topic).flatMap((q) => q.obstacles.map((o) => ({ ...o, channel: q.channel })));
  // A pause is named first, because many channels without a consumer can be normal.
  obstacles.sort((a, b) => b.cause.endsWith("_paused") - a.cause.endsWith("_paused"));
  if (obstacles.length + unanswered.length === 0) return null;
  const line = (subject, ...text) => h("li", null, h("strong", null, subject), ": ", text);
  const lines = (items, render) => [
    items.slice(0, maxCauses).map(render),
    items.length > maxCauses && h("li", null, `and ${number(items.length - maxCauses)} more`),
  ];
  let [tone, title] = ["neutral", "Nothing is waiting, but new messages may not be delivered."];
  if (unanswered.length > 0) [tone, title] = ["warning", `The counts omit ${count(unanswered.length, "nsqd")}.`];
  if (obstacles.some(isHarmful)) [tone, title] = ["warning", "Some messages are not being delivered."];
  return h("div", { id: "delivery", class: `notice ${tone}`, "data-key": "delivery" },
    h("strong", null, title),
    h("ul", null,
      lines(obstacles, (o) => line(o.channel ? name(o.channel) : "The topic", name(o.summary),
        o.depth > 0 && `, with ${count(o.depth, "message")} waiting`)),
      lines(unanswered, (n) => line(name(n.node), "not counted, ", name(n.reason)))),
    obstacles.length > 0 && h("details", null, h("summary", null, "What to do"),
      "This command prints the steps for each cause:", showQueues(topic.topic)));
}

export function queuesCard({ topic, error }) {
  const content = () => {
    if (error) return empty("The queues are unknown: ", name(error), ".");
    if (!topic) return empty(h("span", { "aria-busy": "true" }, "Asking the nsqds…"));
    if (topic.nsqds === 0) return empty(topic.unanswered > 0 ? "The queues are unknown." : "No nsqd has this topic.");
    const queues = queuesOf(topic);
    const pausedOn = new Set(topic.by_nsqd.filter((n) => n.paused).map((n) => n.node));
    const perNsqd = queues.flatMap((q) => nsqdsOf(q).map((n) =>
      ({ ...n, channel: q.channel, states: statesOnNsqd(q, n, pausedOn.has(n.node)) })));
    // If some rows must be left out, those that explain a problem stay.
    if (perNsqd.length > maxRows) perNsqd.sort((a, b) => b.states.length - a.states.length || b.depth - a.depth);
    return [
      queueTable(queues.map((q) => ({ ...q, states: statesInTotal(q, topic) })), topic.unanswered > 0 ? "+" : ""),
      perNsqd.length > 0 && h("details", { id: "by-nsqd" }, h("summary", null, "On each nsqd"),
        queueTable(perNsqd, "", { title: "nsqd", style: "name", cell: (q) => name(q.node) })),
    ];
  };
  return card("queues", "Queues", null, content());
}

// A very large topic has no rows for its nsqds, and no nsqd needs a channel that was deleted.
const nsqdsOf = ({ by_nsqd: rows = [], obstacles }) =>
  (obstacles.some((o) => o.cause === "channel_missing") ? rows : rows.filter((n) => !n.missing));

function statesInTotal(queue, topic) {
  const state = (o) => mark(isHarmful(o) ? "warning" : "neutral", (labels[o.cause] ?? o.cause) +
    (o.cause !== "no_consumer" && o.nsqds < topic.nsqds ? ` on ${number(o.nsqds)} of ${number(topic.nsqds)}` : ""));
  return [
    queue.channel && topic.paused && mark("warning", labels.topic_paused),
    ...queue.obstacles.map(state),
    topic.unanswered > 0 && mark("neutral", "incomplete"),
  ].filter(Boolean);
}

function statesOnNsqd({ channel }, { missing, paused, consumers, depth }, isTopicPaused) {
  if (missing) return [mark("warning", labels.channel_missing)];
  return [
    isTopicPaused && mark("warning", labels.topic_paused),
    channel && paused && mark("warning", labels.channel_paused),
    channel && consumers === 0 && mark(depth > 0 ? "warning" : "neutral", labels.no_consumer),
  ].filter(Boolean);
}

// queueTable shows totals, or with nsqdColumn, the rows of single nsqds. bound is "+" if the counts
// are lower bounds.
function queueTable(queues, bound, nsqdColumn) {
  const counted = (title, field, hint) => ({
    title,
    hint,
    style: "number labeled",
    cell: (q) => (q.missing || q[field] === undefined
      ? none()
      : number(q[field]) + (field === "depth" && q.uncounted ? "+" : bound)),
  });
  const state = (q) => {
    if (q.states.length > 0) return separated(q.states, " ");
    return q.channel ? mark("ok", "ok") : none(); // A topic's row does not tell whether it has a channel there.
  };
  const columns = [
    { title: "Channel", style: "name", cell: (q) => (q.channel ? name(q.channel) : quiet("(topic)")) },
    nsqdColumn,
    { title: "State", cell: state },
    counted("Depth", "depth", "Messages that wait in memory or on disk"),
    counted("In flight", "in_flight"),
    counted("Deferred", "deferred"),
    counted("Consumers", "consumers", "A consumer counts once for each nsqd that it is connected to"),
  ].filter(Boolean);
  return [
    table(columns, queues.slice(0, maxRows), (q) => [q.channel ?? "(topic)", q.node ?? "total"].join(" ")),
    queues.length > maxRows && empty(`lookupctl queues shows the other ${number(queues.length - maxRows)} rows.`),
  ];
}
