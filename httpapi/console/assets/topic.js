// The view of one topic.

import { undelete } from "./commands.js";
import { byWhom, historyCard } from "./events.js";
import { findings } from "./findings.js";
import { count, number, separated } from "./format.js";
import { deliveryNotice, queuesCard } from "./queues.js";
import { registrations } from "./registrations.js";
import { channelTable } from "./topics.js";
import { card, empty, heading, link, name, notice, pager, quiet, sortedBy, split, topicLink } from "./widgets.js";

export function topicDetail(data, route, queues) {
  const { topic } = data;
  const { channels, history, nsqds } = topic;
  const sorting = sortedBy(route, "channels_sort", "channels_from");
  const isKnown = topic.exists || history.found > 0 || nsqds.missing > 0;
  const delivery = deliveryNotice(queues);
  return [
    heading([link({ view: "topics" }, "Topics"), quiet(" / "), name(topic.name)]),
    delivery,
    verdict(topic, queues.topic && !delivery),
    findings(data, (f) => f.topics.includes(topic.name)),
    topic.exists && queuesCard(queues),
    isKnown && split(
      registrations("nsqds", nsqds, route, data.status),
      card("channels", "Channels", null,
        channels.found > 0 ? channelTable(channels.rows, { sorting }) : empty("The topic has no channels."),
        pager(route, channels, "channels_from")),
      historyCard(history, { topic: topic.name })),
  ];
}

// verdict states what a consumer gets from /lookup. It is green only if the topic is known to deliver.
function verdict({ name: topic, exists, deleted, similar, nsqds: { listed, missing, lacking } }, delivers) {
  if (!exists) {
    const undo = deleted && undelete(deleted, topic);
    return notice("problem", "Lookups return TOPIC_NOT_FOUND.",
      deleted
        ? ["The topic was deleted", byWhom(deleted), "."]
        : "No nsqd has registered this topic. An nsqd does that when it receives the topic's first message.",
      similar.length > 0 && [" Did you mean ", separated(similar.map(topicLink), " or "), "?"],
      undo && [" To undo the deletion:", undo]);
  }
  if (listed === 0) {
    return notice("warning", "Lookups return no nsqd.", missing > 0
      ? "Consumers receive nothing until one of the nsqds below is listed again."
      : "The topic exists, but no nsqd has it. An nsqd registers it with its first message.");
  }
  const tone = missing === 0 && delivers ? "ok" : "neutral";
  return notice(lacking > 0 ? "warning" : tone, `Lookups return ${count(listed, "nsqd")}.`, lacking > 0 && [
    `${count(lacking, "nsqd")} ${lacking === 1 ? "lacks" : "lack"} a channel, `,
    `which receives none of ${lacking === 1 ? "its" : "their"} messages. `,
  ], missing > 0 && [
    link({ view: "topic", topic, filter: "missing" }, `${number(missing)} more`),
    ` ${missing === 1 ? "has" : "have"} or had the topic, but ${missing === 1 ? "is" : "are"} not listed.`,
  ]);
}
