// The page polls the replica every second and displays its assessment of the cluster. The page itself only
// determines whether the replica responds, and whether it requires a token.

const number = (n) => n.toLocaleString("en-US");
const count = (n, word) => `${number(n)} ${word}${n === 1 ? "" : "s"}`;
const listed = (names) => (names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`);

function duration(ms) {
  const units = [["day", 86400e3], ["h", 3600e3], ["min", 60e3], ["s", 1e3]];
  const [unit, size] = units.find(([, size]) => ms >= size) ?? units.at(-1);
  const n = Math.floor(ms / size);
  return unit === "day" ? count(n, unit) : `${n} ${unit}`;
}

const $ = (id) => document.getElementById(id);
const pageRows = 20; // the length of each list in /cluster/overview
const asked = { topics: "", idle: false, topicsFrom: 0, nsqds: "", nsqdsFrom: 0 };
const open = { topic: null, body: null, index: -1 }; // the topic whose channels and nsqds are shown
let token = ""; // It is stored nowhere else, so it disappears with the page.
let data = null; // the newest response
let answeredAt = 0;
let failures = 0;
let refusal = "";
let timer = 0;
let request = new AbortController();

// h creates an element. Strings become text, never HTML.
function h(tag, attributes, ...children) {
  const e = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value !== null && value !== false) e.setAttribute(name, value === true ? "" : value);
  }
  e.append(...children.flat(Infinity).filter((c) => c !== null && c !== false));
  return e;
}

// morph changes live until it equals next. Nodes that remain keep their focus and selection.
function morph(live, next) {
  if (live.nodeName !== next.nodeName || live.dataset?.key !== next.dataset?.key) return live.replaceWith(next);
  if (live.nodeType === Node.TEXT_NODE) {
    if (live.data !== next.data) live.data = next.data;
    return;
  }
  for (const { name } of [...live.attributes]) if (!next.hasAttribute(name)) live.removeAttribute(name);
  for (const { name, value } of next.attributes) if (live.getAttribute(name) !== value) live.setAttribute(name, value);
  fill(live, next);
}

function fill(live, next) {
  const old = [...live.childNodes];
  const now = [...next.childNodes];
  now.forEach((child, i) => (old[i] ? morph(old[i], child) : live.append(child)));
  old.slice(now.length).forEach((extra) => extra.remove());
}

const show = (id, ...children) => fill($(id), h("div", null, ...children));

// table returns a table whose cells carry their column's name, for narrow screens. A row is a list of cells, or an element.
function table(kind, columns, body) {
  const cell = (content, i) => h("td", { "data-label": columns[i] }, h("div", null, content));
  return h("table", { class: kind }, h("thead", null, h("tr", null, columns.map((c) => h("th", { scope: "col" }, c)))),
    h("tbody", null, body.map((row) => (row instanceof Node ? row : h("tr", null, row.map(cell))))));
}

const quiet = (text) => h("span", { class: "quiet" }, text);
const mark = (level, text) => h("span", { class: `mark ${level}` }, text);
const name = (text) => h("bdi", null, text);

// showSummary displays the banner. The severity sets its color, and is "" if the cluster is healthy.
function showSummary({ severity, title, text }) {
  const level = severity || "well";
  if (document.body.dataset.level !== level) {
    document.body.dataset.level = level;
    const color = { well: "2f855a", warning: "c77700", problem: "d11f2f" }[level] ?? "777777";
    $("icon").href = `data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'><circle cx='8' cy='8' r='7' fill='%23${color}'/></svg>`;
  }
  const tab = `${title} – raftlookupd`;
  if (document.title !== tab) document.title = tab;
  show("summary", h("h1", null, title), h("p", null, text));
}

// sentence turns a clause from the replica into a sentence. A leading name keeps its case.
function sentence(text, end) {
  const isName = ["nsqd", "nsqds", ...data.status.members.map((m) => m.name)].some((n) => text.startsWith(n) && !/^\w/.test(text.slice(n.length)));
  return (isName ? text : text.charAt(0).toUpperCase() + text.slice(1)) + end;
}

const sentences = (text, end) => text.split("; ").map((part, i, all) => sentence(part, i < all.length - 1 ? "." : end)).join(" ");

const quoted = (word) => (/^[\w.:/-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);

// reaching adds the options that lookupctl needs to reach this replica. If they name a file, it also returns
// the machine that has the file.
function reaching(command) {
  const [, args] = command.match(/^lookupctl (?!tls )(.*)/s) ?? [];
  if (!args) return [command];
  const { protocol, hostname, port, origin } = location;
  const isSecure = protocol === "https:";
  const address = origin === "http://127.0.0.1:4161" ? "" : `--addr ${quoted(`${protocol}//${hostname}:${port || (isSecure ? 443 : 80)}`)} `;
  return isSecure && data.cacert ? [`lookupctl ${address}--cacert ${quoted(data.cacert)} ${args}`, `on ${data.status.name}`] : [`lookupctl ${address}${args}`];
}

// step renders one step of a fix: a text and the command that follows it. Either may be missing.
function step([, text = "", command]) {
  const [run, place] = command ? reaching(command) : [];
  const label = [text.replace(/^; |:?\s*$/g, ""), place].filter(Boolean).join(", ");
  return h("div", { class: "step" }, label ? h("p", null, sentences(label, run ? ":" : ".")) : null,
    run ? h("div", { class: "command" }, h("code", null, run.split(/( )/).map((word) => (word === " " ? word : h("span", null, word)))), h("button", { type: "button", "data-copy": true, "aria-label": `Copy ${run}` }, "Copy")) : null);
}

function showFindings(findings) {
  const needsToken = data.auth && findings.some((f) => f.do.includes("`lookupctl "));
  show("findings", needsToken ? h("p", { class: "quiet" }, "lookupctl needs your token. Save it in a file, and first run: ", h("code", null, "export LOOKUPCTL_TOKEN_FILE=FILE")) : null,
    findings.map((f) => h("article", { class: f.severity }, h("h3", null, sentence(f.what, "").split(/(?=: )/).map((part, i) => (i ? h("span", null, part) : part))),
      h("p", null, `${sentences(f.why, ".")} This was first seen at ${moment(new Date(f.since))}.`),
      [...f.do.matchAll(/([^`]+)?(?:`([^`]*)`)?/g)].filter(([all]) => all).map(step))));
}

// linked returns a link to another replica's page, provided that its address is well formed.
function linked(m, status) {
  if (m.id === status.id) return [name(m.name), quiet(" this page")];
  const isAddress = /^([\w.-]+|\[[\da-f:.]+\]):\d+$/i.test(m.addresses.http);
  return isAddress && m.alive ? h("a", { href: `${location.protocol}//${m.addresses.http}/` }, name(m.name)) : name(m.name);
}

function memberRow(m, status) {
  const found = status.findings.find((f) => f.severity !== "note" && f.where.includes(m.name)); // Findings are sorted by severity.
  const isHealthy = m.health === "healthy";
  const until = Date.parse(m.cluster_tls.not_after);
  const tls = !m.cluster_tls.mode || m.cluster_tls.mode === "off" ? "no TLS" : `TLS${until > 0 ? ` until ${day(new Date(until))}` : ""}`;
  return [
    linked(m, status),
    h("span", { class: `role ${m.role}` }, m.role, m.led_ms >= 60000 ? quiet(` for ${duration(m.led_ms)}`) : null),
    mark(found?.severity ?? (isHealthy ? "well" : ""), m.health + (found && isHealthy ? ", but see above" : "") + (m.leaving ? ", leaving" : "") + (m.gone_ms > 0 ? ` (${duration(m.gone_ms)})` : "")),
    !m.alive || m.last_contact_ms < 0 ? "–" : m.last_contact_ms < 2000 ? "up to date" : m.lag > 0 ? `${number(m.lag)} entries behind` : `${duration(m.last_contact_ms)} old`,
    h("code", null, m.addresses.http || "–"),
    quiet([m.version || "–", tls, m.key && `key ${m.key}`].filter(Boolean).join(", ")),
  ];
}

function showRegistry(s) {
  const r = s.registry;
  const figure = (n, word) => h("div", null, h("b", null, number(n)), h("span", null, n === 1 ? word : `${word}s`));
  const hidden = data.hidden ?? { found: 0, rows: [] };
  show("counts", h("div", { class: "figures" }, figure(r.topics, "topic"), figure(r.channels, "channel"), figure(r.producers, "nsqd")),
    h("p", { class: "quiet" }, `Fingerprint ${r.fingerprint.slice(0, 8)} at log entry ${number(r.index)}`),
    r.orphans ? h("p", { class: "quiet" }, `${count(r.orphans, "nsqd connection")} ${r.orphans === 1 ? "was" : "were"} interrupted. The nsqds stay in lookups while they reconnect.`) : null,
    hidden.found ? [h("p", { class: "quiet" }, `Active tombstones: ${number(hidden.found)}`),
      table("hidden", ["Topic", "Hidden nsqd", "Expires in"], hidden.rows.map((t) => [name(t.topic), h("code", null, t.nsqd), duration(t.left_ms)]))] : null);
}

function pager(id, found, from, what) {
  const to = Math.min(from + pageRows, found);
  const step = (label, offset, can) => h("button", { type: "button", "data-page": id, "data-from": Math.max(0, offset), disabled: !can, "aria-label": `${label === "‹" ? "Previous" : "Next"} ${what}` }, label);
  show(`${id}-pager`, h("span", null, found ? `${number(from + 1)}–${number(to)} of ${number(found)}` : ""),
    found > pageRows ? [step("‹", from - pageRows, from > 0), step("›", from + pageRows, to < found)] : null);
}

// withoutNsqd colors a topic that has no nsqd only if a finding warns about it. It may have been declared ahead of time.
function withoutNsqd(topic) {
  const found = data.status.findings.find((f) => f.severity !== "note" && f.topics.includes(topic));
  return found ? mark(found.severity, "none") : quiet("none");
}

function topicRows(t) {
  const isOpen = open.topic === t.topic;
  const row = h("tr", { "data-key": t.topic },
    h("td", { "data-label": "Topic" }, h("button", { type: "button", class: "open", "data-topic": t.topic, "aria-expanded": String(isOpen) }, name(t.topic))),
    h("td", { "data-label": "Channels" }, number(t.channels)),
    h("td", { "data-label": "nsqds" }, t.producers || t.hidden ? number(t.producers) : withoutNsqd(t.topic), t.hidden ? quiet(` + ${number(t.hidden)} hidden`) : null));
  return isOpen ? [row, h("tr", { class: "detail", "data-key": `${t.topic} detail` }, h("td", { colspan: 3 }, topicDetail()))] : [row];
}

function topicDetail() {
  if (!open.body) return quiet("…");
  const few = (all, text) => [all.slice(0, 100).map((x) => h("code", null, text(x))), all.length > 100 ? quiet(`and ${number(all.length - 100)} more`) : null];
  const { channels, producers } = open.body;
  return h("dl", null, h("dt", null, "Channels"), h("dd", null, channels.length ? few(channels, String) : quiet("none")),
    h("dt", null, "nsqds"), h("dd", null, producers.length ? few(producers, (p) => `${p.broadcast_address}:${p.tcp_port}`) : quiet("none")));
}

function showTopics(topics) {
  pager("topics", topics.found, asked.topicsFrom, "topics");
  show("topics", topics.rows.length ? table("topics", ["Topic", "Channels", "nsqds"], topics.rows.flatMap(topicRows))
    : h("p", { class: "empty" }, asked.topics || asked.idle ? "No topic matches." : "There are no topics yet."));
}

function nsqdRow(n) {
  const isClaimed = (data.status.registry.conflicts ?? []).some((c) => c.producer === `${n.broadcast_address}:${n.tcp_port}`);
  const replicas = [...new Set(n.sessions.filter((s) => !s.orphan).map((s) => s.replica))].sort();
  const place = [n.topology_region, n.topology_zone].filter(Boolean).join(" / ");
  const heard = n.silent_ms < 0 ? "–" : n.silent_ms < 20000 ? "just now" : `${duration(n.silent_ms)} ago`; // An nsqd sends a PING every 15 s.
  return [
    [h("code", null, `${n.broadcast_address}:${n.tcp_port}`), isClaimed ? [" ", mark("warning", "address conflict")] : null,
      n.drained != null ? [" ", mark("warning", "drained"), quiet(n.drained ? ` ${n.drained}` : "")] : null],
    [name(n.hostname || "–"), place ? quiet(` ${place}`) : null],
    n.active ? heard : mark("warning", "inactive, not in lookups"),
    replicas.length ? replicas.map((r) => h("span", { class: "chip" }, r)) : mark("warning", "interrupted"),
    quiet(n.version || "–"),
  ];
}

function showNsqds(nsqds) {
  pager("nsqds", nsqds.found, asked.nsqdsFrom, "nsqds");
  show("nsqds", nsqds.rows.length ? table("nsqds", ["Address", "Host", "Last heard", "Connected to", "Version"], nsqds.rows.map(nsqdRow))
    : h("p", { class: "empty" }, asked.nsqds ? "No nsqd matches." : "No nsqd is connected. Add this replica to the -lookupd-tcp-address of each nsqd."));
}

function showChanges(changes) {
  const newest = [...changes].reverse();
  show("changes", newest.length ? table("changes", ["Time", "Event", "Subject", "Source"], newest.map((r) => [
    h("time", { datetime: r.time, title: r.time }, moment(new Date(r.time))), String(r.kind).replaceAll("_", " "),
    h("code", null, [r.topic, r.channel].filter(Boolean).join(" ") || r.producer || "–"),
    quiet([r.topic && r.producer, r.replica, r.address, r.caller].filter(Boolean).join(", ") || "–"),
  ])) : h("p", { class: "empty" }, "Nothing has changed yet."));
}

const day = (time) => time.toLocaleDateString("en-GB", { day: "numeric", month: "short", year: time.getFullYear() === new Date().getFullYear() ? undefined : "numeric" });

// moment returns a time of day, with the date unless that is today.
const moment = (time) => (time.toDateString() === new Date().toDateString() ? "" : `${day(time)}, `) + time.toLocaleTimeString("en-GB");

// oldData returns the banner for a replica that has stopped responding.
function oldData(age) {
  const others = data.status.members.filter((m) => m.id !== data.status.id && m.alive).map((m) => m.name);
  return { severity: "old", title: `${data.status.name} is not responding`,
    text: `The data below is ${duration(age)} old.${others.length ? ` Follow the links below to ${listed(others)}.` : ""}` };
}

function render() {
  const age = performance.now() - answeredAt;
  const isOld = data !== null && failures > 0 && age > 3000;
  if (refusal && $("signin").hidden) setTimeout(() => $("token").focus());
  $("signin").hidden = !refusal;
  $("content").hidden = !data || refusal !== "";
  $("live").textContent = refusal || !data ? "" : isOld ? `${duration(age)} old` : "live";
  if (refusal) {
    $("refusal").textContent = refusal;
    showSummary({ severity: "locked", title: "Sign in", text: "This replica requires a token with read permission. The page forgets it when you close or reload it." });
  } else if (!data) {
    if (failures > 0) showSummary({ severity: "old", title: "This replica is not responding", text: "The page keeps trying." });
  } else {
    const s = data.status;
    $("seen").textContent = `as seen by ${s.name}`;
    showSummary(isOld ? oldData(age) : s.summary);
    showFindings(s.findings);
    show("members", table("members", ["Replica", "Role", "Health", "Data", "Address", "Version"], s.members.map((m) => memberRow(m, s))));
    showRegistry(s);
    if (data.topics) showTopics(data.topics);
    if (data.nsqds) showNsqds(data.nsqds);
    if (data.changes) showChanges(data.changes);
  }
}

async function get(path, signal) {
  const headers = token ? { Authorization: `Bearer ${token}` } : {};
  const answer = await fetch(path, { headers, cache: "no-store", signal: AbortSignal.any([signal, AbortSignal.timeout(5000)]) });
  const body = await answer.json().catch(() => ({}));
  if (!answer.ok) throw Object.assign(new Error(body.reason || body.message || answer.statusText), { status: answer.status });
  return body;
}

// renewOpen reloads the channels and nsqds of the open topic, if they may have changed.
async function renewOpen(signal) {
  const { index } = data.status.registry;
  if (open.topic === null || open.index === index) return;
  const topic = open.topic;
  const body = await get(`/lookup?${new URLSearchParams({ topic })}`, signal).catch((e) => (e.status === 404 ? { channels: [], producers: [] } : null));
  if (!body || topic !== open.topic) return;
  Object.assign(open, { body, index });
  render();
}

async function ask() {
  clearTimeout(timer);
  request.abort();
  const own = (request = new AbortController());
  try {
    const query = new URLSearchParams({ topics: asked.topics, idle: asked.idle, topics_from: asked.topicsFrom, nsqds: asked.nsqds, nsqds_from: asked.nsqdsFrom });
    const answer = await get(`/cluster/overview?${query}`, own.signal);
    if (own !== request) return;
    [data, answeredAt, failures, refusal] = [answer, performance.now(), 0, ""];
    render();
    await renewOpen(own.signal);
    if (own !== request) return;
  } catch (e) {
    if (own !== request) return;
    if (e.status === 401 || e.status === 403) {
      refusal = token ? e.message : " ";
      return render();
    }
    failures++;
    render();
  }
  // A page in the background only keeps its title and its icon up to date.
  timer = setTimeout(ask, document.hidden ? 15000 : Math.min(1000 * 2 ** failures, 8000));
}

async function copy(button) {
  const code = button.previousElementSibling;
  getSelection().selectAllChildren(code); // If copying fails, the user can still copy the selection.
  try {
    await navigator.clipboard.writeText(code.textContent); // This requires HTTPS or localhost.
  } catch {
    document.execCommand("copy");
  }
  button.classList.add("done");
  setTimeout(() => button.classList.remove("done"), 1500);
}

document.addEventListener("click", (event) => {
  const button = event.target.closest("button");
  if (!button) return;
  if ("copy" in button.dataset) copy(button);
  if ("topic" in button.dataset) {
    const { topic } = button.dataset;
    Object.assign(open, { topic: open.topic === topic ? null : topic, body: null, index: -1 });
    render();
    ask();
  }
  if ("page" in button.dataset) {
    asked[`${button.dataset.page}From`] = Number(button.dataset.from);
    ask();
  }
});

let typing = 0;
for (const list of ["topics", "nsqds"]) {
  $(`${list}-search`).addEventListener("input", (event) => {
    Object.assign(asked, { [list]: event.target.value.trim(), [`${list}From`]: 0 });
    clearTimeout(typing);
    typing = setTimeout(ask, 150);
  });
}
$("idle").addEventListener("change", (event) => {
  Object.assign(asked, { idle: event.target.checked, topicsFrom: 0 });
  ask();
});
$("signin").addEventListener("submit", (event) => {
  event.preventDefault();
  token = $("token").value.trim();
  $("token").value = "";
  ask();
});
document.addEventListener("visibilitychange", () => document.hidden || ask());
setInterval(() => failures > 0 && !document.hidden && render(), 1000);
ask();
