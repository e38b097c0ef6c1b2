// The remaining time of keys and leases. A node reports durations, and the page turns them into deadlines.
import { useEffect, useState } from "./preact.js";
import { call } from "./api.js";
import { duration } from "./format.js";

const TICK_MS = 1_000;

/**
 * @typedef {object} Lease
 * @property {string} id
 * @property {string} owner
 * @property {number} ttl in milliseconds
 * @property {number} remaining in milliseconds, when the lease was read
 */

/**
 * Returns the live ones of some leases, which must not be etcd's. The value is undefined if the user may not inspect
 * the lease.
 * @param {string[]} ids
 * @returns {Promise<Map<string, Lease | undefined>>}
 */
export async function liveLeases(ids) {
  /** @type {{id: string, summary?: Lease}[]} */
  const states = await call("lease_states", { ids });
  return new Map(states.map(({ id, summary }) => [id, summary]));
}

/**
 * Returns the milliseconds until a deadline, and renders the component again every second.
 * @param {number} deadline
 */
export function useRemaining(deadline) {
  const [, setNow] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), TICK_MS);
    return () => clearInterval(timer);
  }, []);
  return Math.max(0, deadline - Date.now());
}

/** @param {number} ms */
export const wholeSeconds = (ms) => (ms > 0 ? duration(Math.ceil(ms / 1_000) * 1_000) : "0 s");

/** @param {{deadline: number}} props */
export const Countdown = ({ deadline }) => wholeSeconds(useRemaining(deadline));
