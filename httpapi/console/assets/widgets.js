// The building blocks that all views share.

import { h } from "./dom.js";
import { age, duration, moment, number } from "./format.js";
import { currentRoute, go, href, refined } from "./route.js";

export const quiet = (...content) => h("span", { class: "quiet" }, content);
export const none = () => h("span", { class: "quiet none" }, "–");
export const empty = (...content) => h("p", { class: "empty" }, content);

// The longest IPv4 address with its port has 21 characters.
const longestUnbroken = 21;

// name isolates text from the network, so that it cannot change the direction of what follows. A
// short name stays on one line. A long one wraps after a separator if it can, and never in its port.
export function name(value) {
  const text = String(value ?? "");
  if (text.length <= longestUnbroken) return h("bdi", { class: "unbroken" }, text);
  const [, start, port] = text.match(/^(.*?)(\w{0,4}\]?:\d{1,5})?$/s);
  const parts = start.split(/(?<=[._])/).map((part) => [part, h("wbr")]);
  return h("bdi", null, parts.flat().slice(0, -1), port && h("span", { class: "unbroken" }, port));
}

// mark shows a state. tone is "ok", "warning", "problem", "outage" or "neutral".
export const mark = (tone, text) => h("span", { class: `mark ${tone}` }, text);
export const tag = (tone, text) => h("span", { class: `tag ${tone}` }, text);

export const link = (route, ...content) => h("a", { href: href(route) }, content);
export const topicLink = (topic) => (topic === "*" ? "all topics" : link({ view: "topic", topic }, name(topic)));
export const nsqdLink = (nsqd) => link({ view: "nsqd", nsqd }, name(nsqd));

// at shows a time, and ago shows its age. Each reveals the other in a tooltip.
export const at = (time) => h("time", { datetime: time, title: `${duration(age(time))} ago` }, moment(time));
export const ago = (time) => h("time", { datetime: time, title: moment(time) }, `${duration(age(time))} ago`);

// chips shows the first few of a list of names. They are grey unless a tone is given.
export function chips({ first, count = first.length }, tone) {
  if (count === 0) return none();
  return h("span", { class: "chips" },
    first.map((text) => [h("bdi", { class: tone ? `chip ${tone}` : "chip" }, text), " "]),
    count > first.length && quiet(`+${number(count - first.length)}`));
}

export const heading = (title, ...extras) => h("div", { class: "heading" }, h("h1", null, title), extras);

// card is a titled section. tools appear next to the title.
export function card(id, title, tools, ...content) {
  return h("section", { id, class: "card", "data-key": id },
    h("div", { class: "card-head" }, title && h("h2", null, title), tools),
    content);
}

// notice states a conclusion at the top of a view.
export const notice = (tone, title, ...text) =>
  h("div", { id: "verdict", class: `notice ${tone}`, "data-key": "verdict" }, h("strong", null, title), " ", text);

// table shows one row per item. A column is {title, cell, style, sort}, and key identifies an item
// across polls. Cells carry their column's title, because narrow screens hide the header. If sorting
// is given, as returned by sortedBy, a column with a sort value has a link that sorts by it.
export function table(columns, items, key, sorting) {
  const cell = (column, item) =>
    h("td", { class: column.style, "data-label": column.title }, h("div", null, column.cell(item)));
  const header = (column) => {
    const { direction, target } = (column.sort && sorting?.(column.sort)) ?? {};
    return h("th", { scope: "col", class: column.style, title: column.hint, "aria-sort": direction },
      target ? link(target, column.title) : column.title);
  };
  return h("table", null,
    h("thead", null, h("tr", null, columns.map(header))),
    h("tbody", null, items.map((item) =>
      h("tr", { "data-key": key(item), "data-row": true }, columns.map((column) => cell(column, item))))));
}

// sortedBy keeps a table's order in a route parameter, as a column's name with "-" for descending
// order. A column's sort value is the order of the first click. The second click reverses it, and the
// third returns to the table's own order. offset is the parameter of the table's pager.
export const sortedBy = (route, parameter = "sort", offset = "from") => (first) => {
  const reversed = first.startsWith("-") ? first.slice(1) : `-${first}`;
  const current = route[parameter];
  const isSorted = current === first || current === reversed;
  const next = isSorted ? current === first && reversed : first;
  return {
    direction: isSorted && (current.startsWith("-") ? "descending" : "ascending"),
    target: { ...route, [parameter]: next, [offset]: null, upto: null },
  };
};

// feed shows events in a narrow column. An item is {key, tone, title, time, details, action}.
export function feed(items) {
  return h("ol", { class: "feed" }, items.map((item) =>
    h("li", { class: item.tone, "data-key": item.key, "data-row": true },
      h("div", null, item.title, quiet(ago(item.time))),
      h("p", null, item.details),
      item.action)));
}

// split puts cards next to the main one, or below it on a narrow screen.
export const split = (main, ...aside) => h("div", { class: "split" }, main, h("aside", null, aside));

// pager links to the neighbors of a page. parameter is the route parameter that holds the offset.
export function pager(route, { found, from, size, rows }, parameter = "from") {
  if (found <= size) return null;
  const step = (label, rel, offset, exists) => h("a", {
    class: "button",
    rel,
    href: href({ ...route, [parameter]: exists ? Math.max(0, offset) : from }),
    "aria-disabled": !exists && "true",
  }, label);
  return h("div", { class: "pager", "data-key": "pager" },
    quiet(`${number(from + 1)}–${number(from + rows.length)} of ${number(found)}`),
    step("Previous", "prev", from - size, from > 0),
    step("Next", "next", from + size, from + size < found));
}

// tabs offers alternative filters. A choice is {label, filters, count, more}, where filters holds
// route parameters, count is optional, and more marks it as a lower bound.
export function tabs(label, route, choices) {
  return h("nav", { class: "tabs", "aria-label": label, "data-key": label }, choices.map((choice) => {
    const isCurrent = Object.entries(choice.filters).every(([key, value]) => (route[key] ?? null) === value);
    return h("a", { href: href(refined(route, choice.filters)), "aria-current": isCurrent && "true" },
      choice.label, choice.count !== undefined && [" ", quiet(number(choice.count), choice.more && "+")]);
  }));
}

// filterTabs offers the values of the filter parameter, as [label, value, count, more].
export const filterTabs = (route, choices) =>
  tabs("Filter", route, choices.map(([label, filter, count, more]) => ({ label, filters: { filter }, count, more })));

let typing = 0;

// afterTyping runs an action once the user pauses, unless they have navigated away by then.
export function afterTyping(action) {
  const { view } = currentRoute();
  clearTimeout(typing);
  typing = setTimeout(() => currentRoute().view === view && action(), 120);
}

// filterBox edits the q parameter of the current route.
export function filterBox(route, label) {
  return h("input", {
    id: "filter",
    type: "search",
    value: route.q ?? "",
    placeholder: label,
    spellcheck: "false",
    autocomplete: "off",
    autocapitalize: "off",
    "aria-label": label,
    "data-key": "filter",
    // The value is read now, because a poll resets a field that has lost the focus.
    oninput: ({ target: { value } }) => afterTyping(() => go(refined(currentRoute(), { q: value }), { replace: true })),
  });
}
