// Requests to the node that served the page.
import { useEffect, useState } from "./preact.js";

/** @typedef {Error & {status: number}} ApiError */

const TOKEN = "flaredb-token";
const TIMEOUT_MS = 25_000;
export const POLL_MS = 2_000;

/** The token lives in this tab only. Unlike a cookie, it is never sent by the browser on its own. */
export const token = {
  get: () => sessionStorage.getItem(TOKEN),
  set: (value) => sessionStorage.setItem(TOKEN, value),
  clear: () => sessionStorage.removeItem(TOKEN),
};

/** Sends a request. An error has the HTTP `status`, which is 0 if there was no response. */
export async function call(operation, request = {}) {
  const headers = { "Content-Type": "application/json" };
  if (token.get()) headers.Authorization = `Bearer ${token.get()}`;
  let response, body;
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    response = await fetch(`api/${operation}`, { method: "POST", headers, body: JSON.stringify(request), signal });
    body = await response.text();
  } catch {
    const message = `The node at ${location.host} is not responding. Every other node has a console too`;
    throw Object.assign(new Error(message), { status: 0 });
  }
  if (response.ok) return JSON.parse(body);
  if (response.status === 401 && operation !== "session") dispatchEvent(new Event("unauthenticated"));
  throw Object.assign(new Error(body.trim() || response.statusText), { status: response.status });
}

/**
 * Loads data, and starts over when the JSON of `inputs` changes. A hidden tab sends no repeated requests.
 * `load` receives the previous data. `delayMs` maps data to the delay before the next load, or to null for none.
 * After a temporary error, the previous data remains and the load is retried.
 * @template T
 * @param {(previous?: T) => Promise<T>} load
 * @param {unknown} inputs
 * @param {(data: T) => number | null} delayMs
 * @returns {{data?: T, error?: ApiError, reload: () => void}}
 */
export function useLoader(load, inputs, delayMs = () => null) {
  const key = JSON.stringify(inputs);
  const [state, setState] = useState(/** @type {{key?: string, data?: T, error?: ApiError}} */ ({}));
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    let active = true;
    let timer;
    let data;
    const schedule = (delay) => {
      if (delay !== null) timer = setTimeout(() => (document.hidden ? schedule(POLL_MS) : run()), delay);
    };
    async function run() {
      try {
        data = await load(data);
        if (!active) return;
        setState({ key, data });
        schedule(delayMs(data));
      } catch (error) {
        if (!active) return;
        const permanent = [400, 401, 403, 413].includes(error.status);
        setState({ key, error, data: permanent ? undefined : data });
        schedule(permanent ? null : POLL_MS);
      }
    }
    run();
    return () => {
      active = false;
      clearTimeout(timer);
    };
  }, [key, reloads]);
  return { ...(state.key === key && state), reload: () => setReloads((count) => count + 1) };
}

export const useQuery = (operation, request, delayMs) =>
  useLoader(() => call(operation, request), [operation, request], delayMs);

/** Polls a view of the cluster. The node responds with null until its health check has ended. */
export const useClusterView = (operation, request) =>
  useLoader(
    async () => (await call(operation, request)) ?? undefined,
    [operation, request],
    (data) => (data ? POLL_MS : 250),
  );
