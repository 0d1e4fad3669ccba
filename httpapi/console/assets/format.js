// Formats numbers, lists and times.

export const number = (n) => n.toLocaleString("en-US");
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

// rounded formats a measurement with a precision that suits its size.
export const rounded = (n) => n.toLocaleString("en-US", { maximumFractionDigits: n < 10 ? 1 : 0 });

// separated puts a separator between the items, which may be strings or nodes.
export const separated = (items, separator) => items.flatMap((item, i) => (i > 0 ? [separator, item] : [item]));

const units = [["day", 86400e3], ["h", 3600e3], ["min", 60e3], ["s", 1e3]];

export function duration(ms) {
  const [unit, size] = units.find(([, size]) => ms >= size) ?? units.at(-1);
  const n = Math.max(0, Math.floor(ms / size));
  return unit === "day" ? count(n, unit) : `${n} ${unit}`;
}

// Ages are relative to the replica's clock, because the browser's may be wrong.
let clockOffset = 0;

export function setClock(replicaTime) {
  clockOffset = Date.parse(replicaTime) - Date.now();
}

export const now = () => Date.now() + clockOffset;
export const age = (time) => now() - new Date(time);

export function day(time) {
  const date = new Date(time);
  const year = date.getFullYear() === new Date(now()).getFullYear() ? undefined : "numeric";
  return date.toLocaleDateString("en-US", { day: "numeric", month: "short", year });
}

export const { timeZone } = new Intl.DateTimeFormat().resolvedOptions();
export const timeOfDay = (time) => new Date(time).toLocaleTimeString("en-GB");

// moment returns the local time of day, with the date unless that is today.
export function moment(time) {
  const isToday = new Date(time).toDateString() === new Date(now()).toDateString();
  return isToday ? timeOfDay(time) : `${day(time)}, ${timeOfDay(time)}`;
}
