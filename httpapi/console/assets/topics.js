// The list of topics, and the tables of topics and channels that other views share.

import { undo } from "./commands.js";
import { byWhom } from "./events.js";
import { count, number, separated } from "./format.js";
import {
  card, chips, empty, filterBox, filterTabs, heading, name, nsqdLink, pager, quiet, sortedBy, table, tag, topicLink,
} from "./widgets.js";

export function topicList({ topic_list: { counts, topics } }, route) {
  const tools = [
    filterTabs(route, [
      ["All", null, counts.all],
      ["Without nsqds", "idle", counts.idle],
      ["With tombstones", "tombstoned", counts.tombstoned],
      ["Deleted", "deleted", counts.deleted, counts.more_deleted],
    ]),
    filterBox(route, "Filter by name"),
  ];
  const nothing = route.q || route.filter
    ? "No topic matches."
    : "There are no topics yet. An nsqd registers a topic with its first message.";
  return [
    heading("Topics"),
    card("topics", null, tools,
      topics.found > 0 ? topicTable(topics.rows, sortedBy(route)) : empty(nothing),
      pager(route, topics)),
  ];
}

const deletion = (event) => [tag("neutral", "deleted"), byWhom(event)];

export function topicTable(topics, sorting) {
  const channels = (t) => (t.deleted ? [deletion(t.deleted), undo(t.deleted, t.name)] : chips(t.channels));
  return table([
    { title: "Topic", style: "name", sort: "name", cell: (t) => topicLink(t.name) },
    {
      title: "nsqds in lookups",
      style: "medium labeled",
      sort: "-nsqds",
      cell: (t) => [
        t.listed > 0 ? number(t.listed) : quiet("none"),
        t.tombstoned > 0 && [" ", tag("warning", `${number(t.tombstoned)} tombstoned`)],
      ],
    },
    { title: "Channels", sort: "-channels", cell: channels },
  ], topics, (t) => t.name, sorting);
}

const declarations = {
  declared: () => [tag("ok", "declared"), quiet(" · ")],
  suspended: () => [tag("warning", "suspended"), quiet(" · ")],
};

// drops names the nsqds that have deleted a channel.
function drops({ dropped_by: nsqds = [], dropped_by_more: more }) {
  if (nsqds.length === 0) {
    return more && ", deleted on some nsqds";
  }
  return [", deleted on ", separated(nsqds.map(nsqdLink), ", "), more && " and others"];
}

export function channelTable(channels, { withTopic, sorting }) {
  const channelName = (c) => [withTopic && [topicLink(c.topic), quiet(" / ")], name(c.name)];
  const state = (c) => {
    if (c.deleted) {
      return [deletion(c.deleted), c.deleted.kind === "topic_deleted" && ", with its topic", undo(c.deleted, c.topic)];
    }
    const holders = c.nsqds > 0 ? `on ${count(c.nsqds, "nsqd")}` : quiet("on no nsqd");
    return [declarations[c.declaration]?.(), holders, drops(c)];
  };
  return table([
    { title: "Channel", style: "name", sort: "name", cell: channelName },
    { title: "State", sort: "-nsqds", cell: state },
  ], channels, (c) => `${c.topic} ${c.name}`, sorting);
}
