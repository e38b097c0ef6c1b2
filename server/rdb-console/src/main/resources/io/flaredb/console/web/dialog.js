// Modal dialogs, and the questions and failures inside them.
import { html, useLayoutEffect, useRef } from "./preact.js";
import { capitalize } from "./format.js";

/**
 * @typedef {{action: string, message: string, endsSession: boolean, unknown: boolean}} Failure A write that was not
 *   acknowledged.
 */

/**
 * The dialog stays open until its parent removes it, so `onClose` may ask first.
 * @param {{title: string, onClose: () => void, children: unknown}} props
 */
export function Dialog({ title, onClose, children }) {
  const dialog = useRef(/** @type {HTMLDialogElement | null} */ (null));
  useLayoutEffect(() => {
    const opener = /** @type {HTMLElement | null} */ (document.activeElement);
    dialog.current?.showModal();
    return () => void setTimeout(() => opener?.focus());
  }, []);
  /** @param {Event} event */
  function cancel(event) {
    event.preventDefault();
    onClose();
  }
  // A browser does not let a page cancel a repeated Escape.
  const reopen = () => dialog.current?.isConnected && dialog.current.showModal();
  return html`
    <dialog ref=${dialog} aria-label=${title} onCancel=${cancel} onClose=${reopen}>
      <header><h2>${title}</h2><button onClick=${onClose}>Close</button></header>
      <div class="stack">${children}</div>
    </dialog>`;
}

/**
 * Asks before an action that loses something. The harmless answer has the focus.
 * @param {object} props
 * @param {string} props.action the label of the confirming button
 * @param {string} [props.cancel] the label of the other button
 * @param {() => void} props.onConfirm
 * @param {() => void} props.onCancel
 * @param {unknown} props.children the question
 */
export function Confirmation({ action, cancel = "Cancel", onConfirm, onCancel, children }) {
  const harmless = useRef(/** @type {HTMLButtonElement | null} */ (null));
  useLayoutEffect(() => harmless.current?.focus(), [action]);
  // The second click of a double click is not a confirmation.
  const confirm = (/** @type {MouseEvent} */ event) => event.detail < 2 && onConfirm();
  return html`
    <div class="notice warn stack" role="alertdialog" aria-label=${action}>
      <p>${children}</p>
      <div class="toolbar">
        <button type="button" ref=${harmless} onClick=${onCancel}>${cancel}</button>
        <button type="button" class="danger" onClick=${confirm}>${action}</button>
      </div>
    </div>`;
}

/**
 * @param {string} action such as "saving"
 * @param {Error & {status?: number}} error has no status if no request was sent. A node responds with 503 only if the
 *   request had no effect.
 * @returns {Failure}
 */
export function failureOf(action, { message, status = 400 }) {
  const unknown = status === 0 || (status >= 500 && status !== 503);
  return { action, message, endsSession: status === 401, unknown };
}

/** @param {Failure} failure */
export function describeFailure({ action, message, unknown }) {
  const outcome = unknown
    ? `The outcome of ${action} is unknown: it may have been applied.`
    : `${capitalize(action)} failed; nothing was changed.`;
  return `${outcome} ${capitalize(message)}.`;
}

/** @param {{failure?: Failure}} props */
export const FailureNotice = ({ failure }) =>
  failure && html`<p class="notice bad" role="alert">${describeFailure(failure)}</p>`;
