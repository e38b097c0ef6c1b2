// The key spaces, which are named "cas", "raw" and "etcd:NAME", and the links to matches in the others.
import { html } from "./preact.js";
import { call, useLoader, useQuery } from "./api.js";
import { etcdName, linkWith } from "./route.js";

/** @typedef {(space: string) => Promise<boolean>} HasMatches */

/**
 * Returns the fields that select a key space in a request.
 * @param {string} space
 */
export const inSpace = (space) => ({ raw: space === "raw", etcd: etcdName(space) });

/** @returns {Promise<string[]>} */
export const listEtcdSpaces = async () => (await call("spaces")).map((/** @type {string} */ name) => `etcd:${name}`);

/**
 * Returns the etcd key spaces as the options of a Select.
 * @param {string | undefined} current
 */
export function useEtcdSpaces(current) {
  const names = useQuery("spaces", {}).data ?? [];
  return Object.fromEntries([...names, current].filter(Boolean).map((name) => [`etcd:${name}`, `etcd: ${name}`]));
}

/**
 * Searches key spaces in turn. The result is incomplete if one of them failed for a reason other than the request or
 * the user's permissions.
 * @param {string[]} spaces
 * @param {HasMatches} hasMatches
 */
export async function searchSpaces(spaces, hasMatches) {
  const found = [];
  let complete = true;
  for (const space of spaces) {
    try {
      if (await hasMatches(space)) found.push(space);
    } catch (error) {
      complete &&= [400, 403].includes(error.status);
    }
  }
  return { found, complete };
}

/**
 * @param {string} space
 * @param {string} noun
 */
const describe = (space, noun) =>
  ({ cas: `CAS ${noun}`, raw: `raw ${noun}` })[space] ?? `${noun} of etcd: ${etcdName(space)}`;

/**
 * Key spaces are separate, so a search in one of them can miss what the user means.
 * @param {object} props
 * @param {string} props.noun what the key spaces contain
 * @param {() => Promise<string[]>} props.candidates returns the other key spaces
 * @param {HasMatches} props.hasMatches
 * @param {unknown} props.inputs repeats the search when it changes
 * @param {boolean} props.isEmpty whether the current key space has no match
 */
export function MatchesElsewhere({ noun, candidates, hasMatches, inputs, isEmpty }) {
  const { data } = useLoader(async () => searchSpaces(await candidates(), hasMatches), [inputs, isEmpty]);
  if (!data) return null;
  if (data.found.length === 0) {
    const outcome = data.complete ? "No other key space has a match." : "Some key spaces could not be searched.";
    return isEmpty && html`<small>${outcome}</small>`;
  }
  const links = data.found.map((space, index) => {
    const href = linkWith({ space, from: null, after: null });
    return html`${index > 0 && " and the "}<a href=${href}>${describe(space, noun)}</a>`;
  });
  return html`<p class="notice">There are matches among the ${links}.</p>`;
}
