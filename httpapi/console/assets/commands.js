// Presents shell commands for the user to copy. The console never runs them.

import { h } from "./dom.js";
import { quiet } from "./widgets.js";

// These commands discard data or change the membership of the cluster.
const destructive = [
  /^lookupctl (remove|leave|(topic|channel) (delete|prune))\b/,
  /^lookupctl snapshot restore (?!.*--dry-run).*--prune/,
  /^raftlookupd recover\b/,
  /^curl .*\/delete\?/s,
  /^sudo .*\b(mv|rm) /s,
];

export const isDestructive = (line) => destructive.some((pattern) => pattern.test(line));

// These arguments of lookupctl need only the permission that the console itself has.
const readOnly = /^(members|status|doctor|topics|nodes|queues|can-restart)\b/;

const quoted = (word) => (/^[\w.:/-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);

// The path is empty unless a reverse proxy serves the console under one.
const basePath = location.pathname.replace(/\/[^/]*$/, "");

let replica = { name: "", caFile: "", auth: false, hasToken: false };

// setConnection takes from a response what commands need in order to reach this replica. A proxy
// that rewrites paths presents its own certificate, so the replica's CA does not apply to it.
export function setConnection({ status, cacert, auth }, hasToken) {
  const caFile = location.protocol === "https:" && basePath === "" ? cacert : "";
  replica = { name: status.name, caFile, auth, hasToken };
}

// connectionFlags returns the flags that lookupctl needs in order to reach this replica.
function connectionFlags(caFile) {
  const { protocol, hostname, port } = location;
  const address = `${protocol}//${hostname}:${port || (protocol === "https:" ? 443 : 80)}${basePath}`;
  if (address === "http://127.0.0.1:4161") return "";
  return `--addr ${quoted(address)} ${caFile ? `--cacert ${quoted(caFile)} ` : ""}`;
}

// undelete returns the command that undoes a deletion, or null if it removed an ephemeral name. If
// the deletion covered all topics, topic can choose one of them.
export function undelete(deletion, topic = deletion.topic) {
  const names = [topic, deletion.channel].filter(Boolean);
  if (!["topic_deleted", "channel_deleted"].includes(deletion.kind) || names.at(-1).endsWith("#ephemeral")) return null;
  const [args, index] = [names.map(quoted).join(" "), `--index ${deletion.index}`];
  const rest = names.some((text) => text.startsWith("-")) ? `${index} -- ${args}` : `${args} ${index}`;
  return command(`lookupctl ${deletion.channel ? "channel" : "topic"} undelete ${rest}`);
}

// undo is like undelete, but hides the command until the user asks for it.
export function undo(deletion, topic) {
  const line = undelete(deletion, topic);
  return line && h("details", { class: "undo" }, h("summary", null, "Undo"), line);
}

export const showQueues = (topic) => command(`lookupctl queues ${topic.startsWith("-") ? "-- " : ""}${quoted(topic)}`);

export function command(line) {
  const [, args] = line.match(/^lookupctl (?!tls (?:init|renew|inspect)\b)(.*)/s) ?? [];
  const caFile = args ? replica.caFile : "";
  const text = args ? `lookupctl ${connectionFlags(caFile)}${args}` : line;
  // Each word is an element, so that a line never breaks inside a flag such as --addr.
  const words = text.split(/( )/).map((word) => (word === " " ? word : h("span", null, word)));
  const mayNeedToken = args && replica.auth && (replica.hasToken || !readOnly.test(args));
  return [
    h("div", { class: "command" },
      h("code", null, words),
      h("button", { type: "button", "aria-label": `Copy ${text}`, onclick: copy }, "Copy"),
      caFile && quiet(`on ${replica.name}, which has the CA file`)),
    mayNeedToken && h("p", { class: "quiet" },
      "If this command needs a token, save one in a file, and first run ",
      h("code", null, "export LOOKUPCTL_TOKEN_FILE=FILE")),
  ];
}

async function copy({ currentTarget: button }) {
  const code = button.previousElementSibling;
  getSelection().selectAllChildren(code); // If copying fails, the user can still copy the selection.
  try {
    await navigator.clipboard.writeText(code.textContent); // This requires HTTPS or localhost.
  } catch {
    if (!document.execCommand("copy")) return;
  }
  button.textContent = "Copied";
}
