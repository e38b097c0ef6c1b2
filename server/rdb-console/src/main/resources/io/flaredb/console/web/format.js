// Formats numbers and times for display.

const significant = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 }).format;
export const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 }).format;
export const integer = new Intl.NumberFormat("en", { maximumFractionDigits: 0 }).format;
export const timeOfDay = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" }).format;
const day = new Intl.DateTimeFormat("en", { month: "short", day: "numeric" }).format;

export const timestamp = (ms) => (day(ms) === day(Date.now()) ? timeOfDay(ms) : `${day(ms)}, ${timeOfDay(ms)}`);
export const rate = (perSecond) => (perSecond > 0 && perSecond < 1 ? "<1" : integer(perSecond));
export const plural = (count, noun) => `${integer(count)} ${noun}${count === 1 ? "" : "s"}`;
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);
export const enumName = (name) => capitalize(name.toLowerCase().replaceAll("_", "-"));

export function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${power ? significant(bytes / 1024 ** power) : bytes} ${units[power]}`;
}

export const percent = new Intl.NumberFormat("en", { style: "percent" }).format;

export function duration(ms) {
  if (ms < 1_000) return `${significant(ms)} ms`;
  if (ms < 60_000) return `${Math.round(ms / 100) / 10} s`;
  /** @type {[string, number][]} */
  const units = [
    ["d", 86_400_000],
    ["h", 3_600_000],
    ["min", 60_000],
    ["s", 1_000],
  ];
  const [[major, majorMs], [minor, minorMs]] = units.filter(([, length]) => ms >= length);
  const rest = Math.floor((ms % majorMs) / minorMs);
  return `${Math.floor(ms / majorMs)} ${major}${rest ? ` ${rest} ${minor}` : ""}`;
}
