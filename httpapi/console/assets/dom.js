// Creates elements, and updates the document in place so that focus and selection survive each poll.

const svgTags = new Set(["svg", "g", "path", "line", "rect", "text", "title"]);

// h creates an element. Strings become text, never HTML. An attribute whose name starts with "on" is
// an event handler. Attributes and children that are null, undefined or false are left out.
export function h(tag, attributes, ...children) {
  const element = svgTags.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  element.handlers = {};
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (name.startsWith("on")) element[name] = element.handlers[name] = value;
    else if (isPresent(value)) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children.flat(Infinity).filter(isPresent));
  return element;
}

const isPresent = (value) => value !== null && value !== undefined && value !== false;

// show makes the given nodes the content of the element with that ID.
export function show(id, ...children) {
  updateChildren(document.getElementById(id), h("div", null, ...children));
}

// Two nodes correspond if they have the same tag and the same data-key attribute.
const corresponds = (a, b) => a.nodeName === b.nodeName && a.dataset?.key === b.dataset?.key;

function updateChildren(live, next) {
  let cursor = live.firstChild;
  for (const child of [...next.childNodes]) {
    let match = cursor;
    while (match && child.dataset?.key !== undefined && !corresponds(match, child)) match = match.nextSibling;
    if (!match || !corresponds(match, child)) {
      live.insertBefore(child, cursor);
      continue;
    }
    removeRange(cursor, match);
    cursor = match.nextSibling;
    update(match, child);
  }
  removeRange(cursor, null);
}

function removeRange(first, end) {
  while (first !== end) {
    const node = first;
    first = first.nextSibling;
    node.remove();
  }
}

function update(live, next) {
  if (live.nodeType === Node.TEXT_NODE) {
    if (live.data !== next.data) live.data = next.data;
    return;
  }
  // Once a <details> is in the document, only the user opens and closes it.
  next.toggleAttribute("open", live.hasAttribute("open"));
  for (const { name } of [...live.attributes]) {
    if (!next.hasAttribute(name)) live.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (live.getAttribute(name) !== value) live.setAttribute(name, value);
  }
  for (const name of Object.keys(live.handlers ?? {})) live[name] = null;
  Object.assign(live, next.handlers, { handlers: next.handlers });
  if (live.nodeName === "INPUT" && live !== document.activeElement) live.value = next.value;
  updateChildren(live, next);
}
