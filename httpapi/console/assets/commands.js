// Presents shell commands for the user to copy. The console never runs them.

import { h } from "./dom.js";
import { quiet } from "./widgets.js";

// These commands discard data or change the membership of the cluster.
const destructive = [
  /^lookupctl (remove|leave|(topic|channel) (delete|prune))\b/,
  /^lookupctl snapshot restore (?!--dry-run)/,
  /^raftlookupd recover\b/,
  /^curl .*\/delete\?/s,
  /^sudo .*\b(mv|rm) /s,
];

export const isDestructive = (line) => destructive.some((pattern) => pattern.test(line));

const quoted = (word) => (/^[\w.:/-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);

// connectionFlags returns the flags that lookupctl needs in order to reach this replica.
function connectionFlags(caFile) {
  const { protocol, hostname, port, origin } = location;
  if (origin === "http://127.0.0.1:4161") return "";
  const address = `${protocol}//${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
  return `--addr ${quoted(address)} ${caFile ? `--cacert ${quoted(caFile)} ` : ""}`;
}

export function command(line, data) {
  const [, args] = line.match(/^lookupctl (?!tls )(.*)/s) ?? [];
  const caFile = args && location.protocol === "https:" ? data.cacert : "";
  const text = args ? `lookupctl ${connectionFlags(caFile)}${args}` : line;
  // Each word is an element, so that a line never breaks inside a flag such as --addr.
  const words = text.split(/( )/).map((word) => (word === " " ? word : h("span", null, word)));
  return h("div", { class: "command" },
    h("code", null, words),
    h("button", { type: "button", "aria-label": `Copy ${text}`, onclick: copy }, "Copy"),
    caFile && quiet(`on ${data.status.name}, which has the CA file`));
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
