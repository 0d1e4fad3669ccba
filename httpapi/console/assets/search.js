// The results of the search, which covers what has been deleted or is gone too.

import { number } from "./format.js";
import { nsqdTable } from "./nsqds.js";
import { channelTable, topicTable } from "./topics.js";
import { card, empty, heading, link, name, pager } from "./widgets.js";

export function searchResults({ search: { topics, channels, nsqds }, status }, route) {
  const q = (route.q ?? "").trim();
  const more = (page, view) => page.found > page.rows.length && link({ view, q }, `All ${number(page.found)} matches`);
  return [
    heading(q ? ["Results for “", name(q), "”"] : "Search"),
    topics.found > 0 && card("topics", "Topics", more(topics, "topics"), topicTable(topics.rows)),
    channels.found > 0 && card("channels", "Channels", null,
      channelTable(channels.rows, { withTopic: true }), pager(route, channels, "channels_from")),
    nsqds.found > 0 && card("nsqds", "nsqds", more(nsqds, "nsqds"), nsqdTable(nsqds.rows, status)),
    topics.found + channels.found + nsqds.found === 0 && card("nothing", null, null,
      empty("No topic, channel or nsqd matches, including those that were deleted or have left. ",
        q && link({ view: "topic", topic: q }, "Look for topics with a similar name"))),
  ];
}
