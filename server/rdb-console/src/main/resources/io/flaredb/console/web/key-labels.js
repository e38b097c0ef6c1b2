// Shortens the long keys of a list so that they can still be told apart.

const MAX_UNSHORTENED = 60;
const START = 24;
const END = 12;
/** The characters that are kept on each side of a difference. */
const CONTEXT = 8;
const MIN_OMITTED = 6;

/** An escape counts as one character. */
const CHARACTER = /\\x..|\\\\|./gsu;

/**
 * @param {string[]} a
 * @param {string[]} b
 */
function commonLength(a, b) {
  const index = a.findIndex((character, position) => character !== b[position]);
  return index < 0 ? a.length : index;
}

/**
 * Returns each position at which a key first differs from another key of a sorted list.
 * @param {number[]} common the length that each key shares with its successor
 * @param {number} index
 */
function differences(common, index) {
  const positions = new Set();
  for (const side of [common.slice(0, index).reverse(), common.slice(index)]) {
    let shared = Infinity;
    for (const length of side) positions.add((shared = Math.min(shared, length)));
  }
  return [...positions];
}

/**
 * @param {string[]} characters
 * @param {number[]} positions those to keep besides the start and the end
 * @param {(count: number) => string} ellipsis
 */
function shorten(characters, positions, ellipsis) {
  const { length } = characters;
  if (length <= MAX_UNSHORTENED) return characters.join("");
  const kept = [[0, START], [length - END, length], ...positions.map((at) => [at - CONTEXT, at + CONTEXT + 1])];
  let label = "";
  let next = 0;
  for (const [start, end] of kept.sort((a, b) => a[0] - b[0])) {
    if (start - next >= MIN_OMITTED) {
      label += ellipsis(start - next);
      next = start;
    }
    label += characters.slice(next, end).join("");
    next = Math.max(next, end);
  }
  return label;
}

/**
 * Returns a function from each key to its label: the start, the end and the places where it differs from the others.
 * If labels would still be equal, they show the lengths of their omissions.
 * @param {string[]} keys as escapeBytes returns them
 * @returns {(key: string) => string}
 */
export function labelKeys(keys) {
  const sorted = [...new Set(keys)].sort();
  const split = sorted.map((key) => [...(key.match(CHARACTER) ?? [])]);
  const common = split.slice(1).map((next, index) => commonLength(split[index], next));
  const labelsWith = (/** @type {(count: number) => string} */ ellipsis) =>
    split.map((characters, index) => shorten(characters, differences(common, index), ellipsis));
  let labels = labelsWith(() => "…");
  if (new Set(labels).size < labels.length) labels = labelsWith((count) => `…(${count})…`);
  const byKey = new Map(sorted.map((key, index) => [key, labels[index]]));
  return (key) => byKey.get(key) ?? key;
}
