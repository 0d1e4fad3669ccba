// Connects the poller, the URL and the views.

import { setConnection } from "./commands.js";
import { h, show } from "./dom.js";
import { duration, number, timeZone } from "./format.js";
import { assess, banner, showInTab, strip, unresponsive } from "./health.js";
import { historyList } from "./history.js";
import { onKey } from "./keyboard.js";
import { nsqdDetail } from "./nsqd.js";
import { nsqdList } from "./nsqds.js";
import { overview } from "./overview.js";
import { Poller } from "./poller.js";
import { currentRoute, go, href } from "./route.js";
import { searchResults } from "./search.js";
import { signIn } from "./signin.js";
import { topicDetail } from "./topic.js";
import { topicList } from "./topics.js";
import { afterTyping, link, mark, name, notice, quiet } from "./widgets.js";

// For each view: the function that renders it, the field of the response that it needs, and the
// entry of the navigation that it belongs to.
const views = {
  dashboard: { render: overview, field: "status", section: "dashboard", title: "Overview" },
  topics: { render: topicList, field: "topic_list", section: "topics", title: "Topics" },
  topic: { render: (data, route) => topicDetail(data, route, poller.queues), field: "topic", section: "topics" },
  nsqds: { render: nsqdList, field: "nsqd_list", section: "nsqds", title: "nsqds" },
  nsqd: { render: nsqdDetail, field: "nsqd", section: "nsqds" },
  history: { render: historyList, field: "history", section: "history", title: "History" },
  search: { render: searchResults, field: "search", title: "Search" },
};

// One failed request is not worth an alarm until the data is this old.
const staleAfter = 3000;

const search = document.getElementById("search");
const main = document.getElementById("view");
const poller = new Poller(render);
let shownPage = null;

// render displays the newest response. After a navigation, the previous view stays until the data of
// the new one has arrived.
function render() {
  const { data, rejection } = poller;
  const route = rejection || !data ? currentRoute() : poller.route;
  const view = views[route.view];
  const title = view.title ?? route[route.view];
  const isStale = poller.failures > 0 && (!data || poller.dataAge > staleAfter);

  showNavigation(view);
  if (data) setConnection(data, poller.hasToken);
  if (rejection) {
    showRejection(rejection);
  } else if (data || isStale) {
    const health = isStale ? unresponsive(data?.status, poller.dataAge) : assess(data.status);
    showInTab(health, title);
    show("banner", route.view === "dashboard" ? banner(health, data?.status) : strip(health));
    show("view", data && h("div", { class: "page", "data-key": route.view }, content(view, data, route)));
  }
  const status = !rejection && data?.status;
  show("source", status && [quiet(name(status.name)),
    isStale ? mark("problem", `${duration(poller.dataAge)} old`) : mark("ok", "live"),
    poller.hasToken && h("button", { id: "signout", type: "button", onclick: () => poller.signOut() }, "Sign out")]);
  show("footer", status && footer(status));
  main.dataset.route = href(route);
  main.setAttribute("aria-busy", href(route) !== href(currentRoute()));
  settleOn(rejection ? `rejected ${rejection.status}` : `${route.view} ${title}`);
}

function showNavigation(view) {
  show("nav", ["dashboard", "topics", "nsqds", "history"].map((section) => h("a", {
    href: href({ view: section }),
    "aria-current": section === view.section && "page",
  }, views[section].title)));
}

function content(view, data, route) {
  if (data[view.field]) return view.render(data, route, render);
  return notice("neutral", `${data.status.name} has no registry to show yet.`,
    link({ view: "dashboard" }, "The overview"), " explains why.");
}

function showRejection({ status, reason }) {
  showInTab({ level: "stale", title: status === 400 ? "Invalid link" : "Sign in" });
  show("banner");
  show("view", status === 400
    ? notice("neutral", "This link is not valid:", `${reason}.`)
    : signIn(poller.hasToken && reason, (token) => poller.signIn(token)));
}

// settleOn moves to the top of a new page, as loading a document would.
function settleOn(page) {
  if (page === shownPage) return;
  const token = document.getElementById("token");
  if (token) token.focus();
  else if (shownPage !== null && document.activeElement !== search) main.focus({ preventScroll: true });
  scrollTo(0, 0);
  shownPage = page;
}

function footer({ version, cluster_id: cluster, term, registry }) {
  const key = (text) => h("kbd", null, text);
  return [
    h("span", null, [
      `raftlookupd ${version}`,
      cluster && `cluster ${cluster.slice(0, 8)}`,
      `term ${number(term)}`,
      `index ${number(registry.index)}`,
      `fingerprint ${registry.fingerprint.slice(0, 8)}`,
      `times in ${timeZone}`,
    ].filter(Boolean).join(" · ")),
    h("span", { class: "shortcuts" }, key("/"), " search ", key("f"), " filter ", key("j"), key("k"), " rows ",
      key("g"), " then ", key("o"), key("t"), key("n"), key("h"), " views"),
  ];
}

function onNavigation() {
  const route = currentRoute();
  if (document.activeElement !== search) search.value = route.view === "search" ? route.q ?? "" : "";
  if (!poller.data) showNavigation(views[route.view]);
  main.setAttribute("aria-busy", true);
  poller.poll();
}

search.addEventListener("input", () => afterTyping(() => {
  go({ view: "search", q: search.value }, { replace: currentRoute().view === "search" });
}));
addEventListener("hashchange", onNavigation);
document.addEventListener("keydown", onKey);
document.addEventListener("visibilitychange", () => document.hidden || poller.poll());
setInterval(() => poller.failures > 0 && !document.hidden && render(), 1000);
onNavigation();
