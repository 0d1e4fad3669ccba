// Keyboard shortcuts. Everything also works with Tab and Enter.

import { currentRoute, go, href } from "./route.js";

const destinations = { o: "dashboard", t: "topics", n: "nsqds", h: "history" };
let previousKey = "";

export function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const { key, target } = event;
  const action = target.matches("input") ? actionInField(key, target) : actionOnPage(key, target);
  previousKey = target.matches("input") ? "" : key;
  if (action) {
    event.preventDefault();
    action();
  }
}

function actionInField(key, field) {
  if (field.type !== "search") return null;
  if (key === "Escape") return () => field.blur();
  return key === "ArrowDown" || key === "Enter" ? () => focusResults(field) : null;
}

// focusResults focuses the first row, once the view shows the results for the field's text.
function focusResults(field) {
  if (document.activeElement !== field) return;
  const route = currentRoute();
  const isShown = (route.q ?? "") === field.value && document.getElementById("view").dataset.route === href(route);
  if (isShown) moveFocus(1);
  else setTimeout(focusResults, 50, field);
}

function actionOnPage(key, target) {
  if (previousKey === "g" && destinations[key]) return () => go({ view: destinations[key] });
  if (key === "/") return () => focusField("search");
  if (key === "f") return () => focusField("filter");
  const inRow = target.closest("[data-row]") !== null;
  if (key === "j" || (inRow && key === "ArrowDown")) return () => moveFocus(1);
  if (key === "k" || (inRow && key === "ArrowUp")) return () => moveFocus(-1);
  return null;
}

function focusField(id) {
  const field = document.getElementById(id);
  field?.focus();
  field?.select();
}

// moveFocus focuses the next or the previous row that can be opened.
function moveFocus(step) {
  const targetIn = (row) => (row.matches("summary") ? row : row.querySelector("a"));
  const rows = [...document.querySelectorAll("[data-row]")].filter(targetIn);
  const next = rows[rows.indexOf(document.activeElement.closest("[data-row]")) + step];
  if (next) targetIn(next).focus();
}
