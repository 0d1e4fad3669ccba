// Presents the replica's assessment of the cluster: the banner, and the tab's title and icon.

import { h } from "./dom.js";
import { count, duration } from "./format.js";
import { headline } from "./findings.js";
import { link } from "./widgets.js";

// Only an outage, in which the cluster accepts no changes, is solid red.
const levels = {
  ok: { label: "Healthy", color: "1f9254" },
  warning: { label: "Warning", color: "d9a400" },
  problem: { label: "Degraded", color: "e8690b" },
  outage: { label: "Outage", color: "c81e2e" },
  stale: { label: "No data", color: "777777" },
};

// assess returns the level, the title and the text of the banner, and the findings that the title leaves out.
export function assess(status) {
  const { severity, title, text } = status.summary;
  const hasLeader = status.leader !== "" || status.members.some((m) => m.alive && m.led_ms > 0);
  // The title stands for the first finding, unless it reports a missing leader that has no finding yet.
  const isFirstNamed = hasLeader || (severity === "problem" && status.findings[0]?.severity === "problem");
  const others = status.findings.slice(isFirstNamed ? 1 : 0);
  if (severity === "problem" && (!hasLeader || status.findings.some((f) => f.kind === "split_brain"))) {
    return { level: "outage", title, text, others };
  }
  // The summary only counts warnings, so name the first one instead.
  if (severity === "warning" && hasLeader && status.findings.length > 0) {
    return { level: "warning", title: headline(status.findings[0], status), text, others };
  }
  return { level: severity || "ok", title, text, others };
}

// unresponsive is the assessment while the replica does not respond. status may be missing.
export function unresponsive(status, dataAge) {
  if (!status) return { level: "stale", title: "This replica is not responding", text: "The console keeps trying." };
  const others = status.members.filter((m) => m.id !== status.id && m.alive && consoleOf(m));
  return {
    level: "stale",
    title: `${status.name} is not responding`,
    text: [
      `The data below is ${duration(dataAge)} old.`,
      others.length > 0 && " Try",
      others.map((m, i) => [i > 0 ? " or " : " ", h("a", { href: consoleOf(m) }, m.name)]),
      others.length > 0 && ".",
    ],
  };
}

// consoleOf returns the URL of the current view on another replica, if its address is well formed.
export function consoleOf(member) {
  const isAddress = /^([\w.-]+|\[[\da-f:.]+\]):\d+$/i.test(member.addresses.http);
  return isAddress ? `${location.protocol}//${member.addresses.http}/${location.hash}` : null;
}

// banner is the full banner of the overview.
export function banner({ level, title, text, others }, status) {
  return h("div", { class: `banner ${level}` },
    h("span", { class: "level" }, levels[level].label),
    h("div", { class: "statement" }, h("h1", null, title, countOthers(others)), h("p", null, text)),
    status && level !== "stale" && quorum(status.voting));
}

// strip is the one-line banner of the other views, which appears only if something is wrong.
export function strip({ level, title, text, others }) {
  if (level === "ok") return null;
  return h("div", { class: `banner strip ${level}` },
    h("span", { class: "level" }, levels[level].label),
    h("strong", null, title, countOthers(others)),
    level === "stale" ? h("span", null, text) : link({ view: "dashboard" }, "Details"));
}

// countOthers says how many more problems and warnings there are, because their list may be out of sight.
function countOthers(others = []) {
  const counts = ["problem", "warning"].flatMap((severity) => {
    const n = others.filter((f) => f.severity === severity).length;
    return n > 0 ? count(n, severity) : [];
  });
  return counts.length > 0 && [" ", h("span", { class: "others" }, `(plus ${counts.join(" and ")})`)];
}

function quorum({ voters, able, needed, may_fail: mayFail }) {
  if (voters === 0) return null;
  const pips = Array.from({ length: voters }, (_, i) => h("i", { class: i < able ? "up" : "down" }));
  let tolerance = mayFail > 0 ? `Tolerates ${count(mayFail, "failure")}` : "No fault tolerance";
  if (able < needed) tolerance = `Quorum needs ${needed}`;
  // A quorum with voters to spare stays green, whatever else is wrong.
  return h("div", { class: mayFail > 0 ? "quorum ok" : "quorum" },
    h("span", { class: "pips", role: "img", "aria-label": `${able} of ${count(voters, "voter")} available` }, pips),
    tolerance);
}

// showInTab puts the state of the cluster into the tab's icon and, unless it is healthy, its title.
export function showInTab({ level, title }, viewTitle) {
  const text = [level !== "ok" && title, viewTitle, "raftlookupd"].filter(Boolean).join(" · ");
  if (document.title !== text) document.title = text;
  if (document.body.dataset.level === level) return;
  document.body.dataset.level = level;
  document.getElementById("icon").href = "data:image/svg+xml," +
    "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'>" +
    `<circle cx='8' cy='8' r='7' fill='%23${levels[level].color}'/></svg>`;
}
