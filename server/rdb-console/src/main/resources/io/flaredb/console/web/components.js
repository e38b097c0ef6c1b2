// Components that several pages share. Preact inserts every value as text, never as markup.
import { html, useLayoutEffect, useRef } from "./preact.js";
import { escapeBytes, isTruncated, toHex, toText } from "./bytes.js";
import { capitalize } from "./format.js";
import { labelKeys } from "./key-labels.js";
import { linkInSpace } from "./route.js";

export const Badge = ({ tone = "", children }) => html`<span class="badge ${tone}">${children}</span>`;

export const Empty = ({ children }) => html`<p class="empty">${children}</p>`;

export const ErrorNotice = ({ error, children }) =>
  html`<p class="notice bad" role="alert" hidden=${!error}>${error && [capitalize(error.message), ". ", children]}</p>`;

export const Card = ({ title, actions, children }) => html`
  <section class="card">
    <header><h2>${title}</h2>${actions}</header>
    ${children}
  </section>`;

/** Renders the result of useLoader with the function that is its child. */
export function Loaded({ query: { data, error }, children }) {
  const loaded = data !== undefined;
  // Without a single root, Preact would reinsert the following elements, and a dialog would stop being modal.
  return html`
    <div class="stack">
      <${ErrorNotice} error=${error}>${loaded && "The data below is out of date."}<//>
      ${loaded && html`<div class="stack ${error ? "stale" : ""}">${children(data)}</div>`}
      ${!loaded && !error && html`<p class="empty" role="status">Loading…</p>`}
    </div>`;
}

/** Each column has a `title`, a function `cell` of the row, and optionally a `style` class. */
export function Table({ label, columns, rows, rowKey, empty }) {
  if (rows.length === 0) return html`<${Empty}>${empty}<//>`;
  const cells = (row) => columns.map(({ cell, style }) => html`<td class=${style}>${cell(row)}</td>`);
  return html`
    <div class="scroll" tabindex="0" role="group" aria-label=${label}>
      <table>
        <thead><tr>${columns.map(({ title, style }) => html`<th scope="col" class=${style}>${title}</th>`)}</tr></thead>
        <tbody>${rows.map((row) => html`<tr key=${rowKey?.(row)}>${cells(row)}</tr>`)}</tbody>
      </table>
    </div>`;
}

export const Toggle = ({ label, checked, onChange }) => html`
  <label class="toggle">
    <input type="checkbox" checked=${Boolean(checked)} onChange=${(event) => onChange(event.target.checked)} />
    ${label}
  </label>`;

/** `options` maps each value to its label. */
export const Select = ({ label, options, value, onChange }) => html`
  <select aria-label=${label} value=${value} onChange=${(event) => onChange(event.target.value)}>
    ${Object.entries(options).map(([option, text]) => html`<option value=${option}>${text}</option>`)}
  </select>`;

export function SearchForm({ label, value = "", onSearch, children }) {
  // The input is uncontrolled, so a refresh of the page's data does not discard what is being typed.
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  useLayoutEffect(() => {
    if (input.current) input.current.value = value;
  }, [value]);
  function submit(event) {
    event.preventDefault();
    onSearch(input.current?.value);
  }
  return html`
    <form class="toolbar" role="search" onSubmit=${submit}>
      <input ref=${input} type="search" aria-label=${label} placeholder=${label} autocapitalize="off" />
      <button>Search</button>
      ${children}
    </form>`;
}

/** `items` maps each term to its description. Terms without one are omitted. */
export function Facts({ items }) {
  const present = Object.entries(items).filter(([, value]) => value);
  return html`<dl>${present.map(([term, value]) => html`<div><dt>${term}</dt><dd>${value}</dd></div>`)}</dl>`;
}

/**
 * Returns the `label` of a KeyLink for a list with these keys.
 * @param {string[]} keys in Base64
 */
export const labelsOf = (keys) => labelKeys(keys.map(escapeBytes));

/** @param {{bytes: string, label: (key: string) => string, href?: (key: string) => string}} props */
export function KeyLink({ bytes, label, href = (key) => linkInSpace("keys", { prefix: key, key }) }) {
  const key = escapeBytes(bytes);
  return html`<a class="key" href=${href(key)} title=${key}>${label(key)}</a>`;
}

export const LeaseLink = ({ id }) =>
  html`<a href=${linkInSpace("leases", { id })} title=${id}>lease ${id.slice(0, 8)}</a>`;

export function Preview({ value }) {
  if (value.sizeBytes === 0) return html`<span class="muted">empty</span>`;
  const text = toText(value);
  return html`
    <code class="preview">
      ${text === null && html`<${Badge}>hex<//>${" "}`}${text ?? toHex(value)}${isTruncated(value) && "…"}
    </code>`;
}
