// Moves between the pages of a list. The position of a page, its cursor, is a parameter of the URL.
import { html, useState } from "./preact.js";
import { ErrorNotice } from "./components.js";
import { currentRoute, linkWith, navigate, redirect } from "./route.js";

/** @typedef {string | number | null | undefined} Cursor The first page has none. */
/** @typedef {() => Promise<Cursor>} FindPrevious */

const MAX_REMEMBERED = 1_000;
const MAX_WALKED_PAGES = 200;

/** @type {Map<string, Cursor>} The cursor that precedes a cursor of a list. */
const predecessors = new Map();

/**
 * Returns the paging of a list that can only be read forwards.
 * @template {{next?: string}} Page
 * @param {unknown} list identifies the list
 * @param {(cursor?: string) => Promise<Page>} loadPage
 * @param {(cursor: string) => string | bigint} order maps cursors to values that ascend
 */
export function forwardList(list, loadPage, order) {
  const idOf = (/** @type {string} */ cursor) => JSON.stringify([list, cursor]);
  return {
    /**
     * @param {string | undefined} cursor
     * @param {string | undefined} next
     */
    remember(cursor, next) {
      if (predecessors.size >= MAX_REMEMBERED) predecessors.clear();
      if (next) predecessors.set(idOf(next), cursor);
    },
    /**
     * After a reload, this reads the list from its start. In a very long list, it stops at an earlier page.
     * @param {string} current
     */
    async previous(current) {
      if (predecessors.has(idOf(current))) return predecessors.get(idOf(current));
      let cursor;
      for (let pages = 0; pages < MAX_WALKED_PAGES; pages++) {
        const { next } = await loadPage(cursor);
        this.remember(cursor, next);
        if (!next || order(next) >= order(current)) break;
        cursor = next;
      }
      return cursor;
    },
  };
}

/**
 * Replaces a page that has become empty with the previous one, and returns whether it did.
 * @param {string} name the parameter with the cursor
 * @param {string} current the cursor of the empty page. Nothing happens if the user has left it.
 * @param {FindPrevious} previous
 */
export async function leaveEmptyPage(name, current, previous) {
  const cursor = await previous();
  const isShown = currentRoute().params[name] === current;
  if (isShown) redirect({ [name]: cursor });
  return isShown;
}

/**
 * @param {object} props
 * @param {string} props.name the parameter with the cursor
 * @param {Cursor} props.current
 * @param {Cursor | false} props.next
 * @param {FindPrevious} props.previous
 */
export function Pager({ name, current, next, previous }) {
  const [{ busy, error }, setState] = useState(/** @type {{busy?: boolean, error?: Error}} */ ({}));
  async function goBack() {
    const hash = location.hash;
    setState({ busy: true });
    try {
      const cursor = await previous();
      if (location.hash === hash) navigate({ [name]: cursor });
      setState({});
    } catch (error) {
      setState({ error });
    }
  }
  if (!current && !next) return null;
  return html`
    <${ErrorNotice} error=${error} />
    <nav class="pager" aria-label="Pages">
      ${current && html`<a class="button" href=${linkWith({ [name]: null })}>First page</a>`}
      ${current && html`<button disabled=${busy} onClick=${goBack}>Previous page</button>`}
      ${next && html`<a class="button" href=${linkWith({ [name]: next })}>Next page</a>`}
    </nav>`;
}
