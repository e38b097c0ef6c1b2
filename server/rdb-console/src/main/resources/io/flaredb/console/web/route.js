// The state of a page is in the URL's fragment, for example #keys?prefix=config/.

export function currentRoute() {
  const [, page, query] = location.hash.match(/^#?([^?]*)(.*)$/);
  return { page, params: Object.fromEntries(new URLSearchParams(query)) };
}

export function link(page, params = {}) {
  const query = String(new URLSearchParams(Object.entries(params).filter(([, value]) => value)));
  return `#${page}${query && "?"}${query.replaceAll("%2F", "/")}`;
}

/** Returns a link to the current page with some parameters changed. */
export function linkWith(changes) {
  const { page, params } = currentRoute();
  return link(page, { ...params, ...changes });
}

export function navigate(changes) {
  location.hash = linkWith(changes);
}

/** Returns the name of the etcd key space that the page shows, if any. Its parameter is space=etcd:NAME. */
export const etcdSpace = () => currentRoute().params.space?.match(/^etcd:(.+)$/)?.[1];

/** Like link, but stays in the current etcd key space. */
export const linkInSpace = (page, params) => link(page, { space: etcdSpace() && `etcd:${etcdSpace()}`, ...params });
