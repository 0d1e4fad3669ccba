// Presents findings. Package findings describes the structure of their text.

import { command, isDestructive } from "./commands.js";
import { h } from "./dom.js";
import { ago, link, quiet, tag, topicLink } from "./widgets.js";

// capitalize starts a clause with a capital letter, unless it starts with a name.
function capitalize(clause, status) {
  const [first] = clause.split(/[ ,]/);
  const isName = /^(nsq|raftlookupd|lookupctl)/.test(first) || status.members.some((m) => m.name === first);
  return isName ? clause : clause.charAt(0).toUpperCase() + clause.slice(1);
}

const sentences = (text, status) => text.split("; ").map((clause) => capitalize(clause, status)).join(". ");

export const headline = (finding, status) => capitalize(finding.what.split(": ")[0], status);

// absence names the state of a replica that is not alive, in the words of its finding.
export function absence(member, status) {
  const finding = status.findings.find((f) => f.kind === "replica_down" && f.where.includes(member.name));
  return finding?.what.endsWith(" down") ? "down" : "not responding";
}

// findings lists the relevant findings of a response. All but the urgent ones are collapsed to one line.
export function findings(data, isRelevant, isUrgent = () => false) {
  return h("section", { id: "findings", "aria-label": "Findings", "data-key": "findings" },
    data.status.findings.filter(isRelevant).map((f) => finding(f, data, isUrgent(f))));
}

function finding(f, data, open) {
  const { status } = data;
  const details = f.what.split(": ").slice(1).join(": ");
  const why = `${sentences(f.why, status)}.`;
  const steps = [...f.do.matchAll(/([^`]+)?(?:`([^`]*)`)?/g)].filter(([all]) => all);
  return h("details", { class: `finding ${f.severity}`, open, "data-key": [f.kind, f.where, f.topics[0], open].join() },
    h("summary", { "data-row": true },
      tag(f.severity, f.severity),
      h("strong", null, headline(f, status)),
      h("span", { class: "preview" }, details || why),
      h("code", { class: "kind" }, f.kind),
      f.since && quiet(ago(f.since))),
    h("div", { class: "advice" },
      details && h("p", null, details),
      h("p", null, why),
      related(f),
      steps.map(([, text, line]) => step(text ?? "", line, data))));
}

function related(f) {
  const links = f.topics.map(topicLink);
  if (f.kind === "nsqd_gone") links.unshift(link({ view: "nsqds", filter: "offline" }, "offline nsqds"));
  return links.length > 0 && h("p", { class: "related" }, quiet("See"), links);
}

// step shows one step of a fix: a text and the command that follows it. Either may be missing. A
// destructive command stays hidden until the user asks for it.
function step(text, line, data) {
  const label = sentences(text.replace(/^; |:?\s*$/g, ""), data.status);
  if (!line) return h("p", null, `${label}.`);
  if (isDestructive(line)) {
    // Only the last sentence introduces the command. The advice before it may be harmless.
    const [, before, last] = label.match(/^(.*\. )?(.*)$/s);
    return [before && h("p", null, before), h("details", { class: "destructive" },
      h("summary", null, tag("outage", "destructive"), " ", last || "Likewise"),
      command(line))];
  }
  return h("div", null, label && h("p", null, `${label}:`), command(line));
}
