// Draws the activity of the last hour as charts that share a time axis and a cursor.

import { h } from "./dom.js";
import { number, rounded, timeOfDay } from "./format.js";
import { card, quiet } from "./widgets.js";

const minute = 60e3;
const hour = 60 * minute;

// cursor is the time that the pointer or the arrow keys have selected, or null for the newest sample.
let cursor = null;

export function charts(activity, status, redraw) {
  const axis = axisOf(activity);
  const selected = cursor === null ? axis.length - 1 : axis.indexAt(cursor);
  const select = (time) => {
    cursor = axis.length > 0 ? time : null;
    redraw();
  };
  const onkeydown = (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!step) return;
    event.preventDefault();
    select(axis.timeOf(selected + step * (event.shiftKey ? 12 : 1)));
  };
  const onpointermove = ({ currentTarget, clientX }) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    select(axis.start + ((clientX - left) / width) * axis.span);
  };
  const chart = (title, scope, values, isFirst) => h("div", { class: "chart" },
    h("div", { class: "reading" },
      h("span", null, title),
      h("b", null, selected < 0 ? "–" : rounded(values[selected])),
      quiet(scope)),
    h("svg", { role: "img", "aria-label": title, onpointermove, onpointerleave: () => select(null) },
      plot(values, axis),
      leadership(activity.elections, axis, isFirst),
      cursor !== null && vertical("cursor", axis.x(axis.timeOf(selected)))));

  let period = "last hour";
  const started = axis.timeOf(-1);
  if (axis.length * activity.interval_ms < hour) period = `since ${status.name} started at ${timeOfDay(started)}`;
  if (cursor !== null) period = `at ${timeOfDay(axis.timeOf(selected))}`;
  return card("activity", "Activity", [quiet(period), legend(activity.elections)],
    h("div", {
      class: "charts",
      tabindex: 0,
      role: "group",
      "aria-label": "Charts. The left and right arrow keys select a time.",
      onkeydown,
      onblur: () => cursor !== null && queueMicrotask(() => select(null)),
    },
    chart("Lookups/s", `on ${status.name}`, activity.lookups, true),
    chart("Changes/s", status.registry.overlay ? `on ${status.name}` : "cluster-wide", activity.changes),
    chart("nsqds", "registered", activity.nsqds),
    h("svg", { class: "axis", "aria-hidden": "true" }, ticks(axis))));
}

function axisOf({ end, interval_ms: interval, lookups: { length } }) {
  const last = Date.parse(end);
  // The axis grows with the samples until it covers an hour.
  const span = Math.max(minute, (length - 1) * interval);
  const tick = minute * ([1, 2, 5].find((minutes) => 7 * minutes * minute > span) ?? 10);
  const start = last - span;
  const clamp = (n, max) => Math.max(0, Math.min(max, n));
  return {
    start,
    span,
    tick,
    length,
    timeOf: (index) => last - (length - 1 - index) * interval,
    indexAt: (time) => clamp(length - 1 - Math.round((last - time) / interval), length - 1),
    // x returns the position of a time in percent.
    x: (time) => clamp((100 * (time - start)) / span, 100),
  };
}

// ceiling returns a round number that is at least n.
function ceiling(n) {
  if (n < 10) return Math.max(1, Math.ceil(n));
  const magnitude = 10 ** Math.floor(Math.log10(n));
  return magnitude * [1, 1.2, 1.5, 2, 2.5, 3, 4, 5, 6, 8, 10].find((factor) => factor * magnitude >= n);
}

function plot(values, axis) {
  const top = ceiling(1.05 * Math.max(0, ...values));
  const xs = values.map((_, i) => axis.x(axis.timeOf(i)).toFixed(2));
  const line = values.map((value, i) => `${xs[i]},${(100 - (100 * value) / top).toFixed(1)}`).join("L");
  return h("g", null,
    h("line", { class: "grid top", x1: 0, x2: "100%", y1: 0, y2: 0 }),
    h("line", { class: "grid", x1: 0, x2: "100%", y1: "100%", y2: "100%" }),
    h("text", { x: "100%", dx: "0.5em", dy: "0.35em" }, top >= 1e4 ? `${number(top / 1e3)}k` : number(top)),
    h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" }, values.length > 1 && [
      h("path", { class: "area", d: `M${xs[0]},100L${line}V100Z` }),
      h("path", { class: "line", d: `M${line}` }),
    ]));
}

const vertical = (style, x) => h("line", { class: style, x1: `${x}%`, x2: `${x}%`, y1: 0, y2: "100%" });

// leadership marks each election with a line, and shades the periods without a leader.
function leadership(elections, axis, withLabels) {
  return h("g", null, elections.map((election, i) => {
    const x = axis.x(Date.parse(election.time));
    const next = elections.slice(i + 1).find((later) => later.leader || !election.leader);
    const end = next ? axis.x(Date.parse(next.time)) : 100;
    if (!election.leader) return h("rect", { class: "leaderless", x: `${x}%`, width: `${end - x}%`, height: "100%" });
    const hasRoom = !next || end - x > 12;
    const label = { class: "elected", x: `${x}%`, dy: "-0.4em", "text-anchor": x > 92 ? "end" : "middle" };
    return [vertical("election", x), withLabels && hasRoom && h("text", label, election.leader)];
  }));
}

function legend(elections) {
  const lastsLong = (e, i) => !e.leader && !(Date.parse(elections[i + 1]?.time) - Date.parse(e.time) < 3000);
  return h("span", { class: "legend" },
    elections.some((e) => e.leader) && h("span", { class: "key election" }, "leader elected"),
    elections.some(lastsLong) && h("span", { class: "key leaderless" }, "no leader"));
}

function ticks({ start, span, tick, x }) {
  const labels = [];
  for (let time = Math.ceil(start / tick) * tick; time <= start + span; time += tick) {
    labels.push(h("text", { x: `${x(time)}%`, y: "70%", "text-anchor": "middle" }, timeOfDay(time).slice(0, 5)));
  }
  return labels;
}
