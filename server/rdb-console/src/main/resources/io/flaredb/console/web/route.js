// The state of a page is in the URL's fragment, for example #keys?prefix=config/.
import { useLayoutEffect, useState } from "./preact.js";

/** @typedef {Record<string, string | number | boolean | null | undefined>} Params Links omit the falsy ones. */

export function currentRoute(hash = location.hash) {
  const [, page, query] = hash.match(/^#?([^?]*)(.*)$/) ?? [];
  return { page, params: Object.fromEntries(new URLSearchParams(query)) };
}

/**
 * @param {string} page
 * @param {Params} params
 */
export function link(page, params = {}) {
  const present = Object.entries(params).flatMap(([name, value]) => (value ? [[name, String(value)]] : []));
  const query = String(new URLSearchParams(present));
  return `#${page}${query && "?"}${query.replaceAll("%2F", "/")}`;
}

/**
 * Returns a link to the current page with some parameters changed.
 * @param {Params} changes
 */
export function linkWith(changes, hash = location.hash) {
  const { page, params } = currentRoute(hash);
  return link(page, { ...params, ...changes });
}

/** @param {Params} changes */
export function navigate(changes) {
  location.hash = linkWith(changes);
}

/**
 * Like navigate, but replaces the current entry of the browser's history.
 * @param {Params} changes
 */
export function redirect(changes) {
  history.replaceState(history.state, "", linkWith(changes));
  dispatchEvent(new Event("redirect"));
}

/**
 * Closes a dialog so that Back does not open it again. If the user opened it from the list behind it, that list is
 * the previous entry of the history.
 * @param {string[]} names the parameters that open the dialog
 */
export function leaveDialog(...names) {
  const changes = Object.fromEntries(names.map((name) => [name, null]));
  if (linkWith(changes) === linkWith({})) return;
  const isOpenedFromList = history.state?.previous === linkWith(changes);
  redirect(changes);
  if (isOpenedFromList) history.back();
}

/** Follows the URL, and records in each new entry of the history which one precedes it. */
export function useRoute() {
  const [route, setRoute] = useState(currentRoute());
  useLayoutEffect(() => {
    history.replaceState(history.state ?? {}, "");
    addEventListener("hashchange", ({ oldURL }) => {
      history.replaceState(history.state ?? { previous: linkWith({}, new URL(oldURL).hash) }, "");
      setRoute(currentRoute());
    });
    addEventListener("redirect", () => setRoute(currentRoute()));
  }, []);
  return route;
}

/**
 * Returns the name of an etcd key space, or undefined for another key space. Its parameter is space=etcd:NAME.
 * @param {string | undefined} space
 */
export const etcdName = (space) => space?.match(/^etcd:(.+)$/)?.[1];

/** Returns the name of the etcd key space that the page shows, if any. */
export const etcdSpace = () => etcdName(currentRoute().params.space);

/**
 * Like link, but stays in the current etcd key space.
 * @param {string} page
 * @param {Params} [params]
 */
export const linkInSpace = (page, params) => link(page, { space: etcdSpace() && `etcd:${etcdSpace()}`, ...params });
