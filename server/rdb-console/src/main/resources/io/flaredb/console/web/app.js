// The frame of the console: navigation, theme and sign-in.
import { html, render, useEffect, useLayoutEffect, useState } from "./preact.js";
import { token, useQuery } from "./api.js";
import { ErrorNotice, Loaded, Select } from "./components.js";
import { DraftNotices, drafts } from "./drafts.js";
import { capitalize } from "./format.js";
import { Keys } from "./keys.js";
import { Leases } from "./leases.js";
import { Locks } from "./locks.js";
import { Overview } from "./overview.js";
import { Regions } from "./regions.js";
import { link, linkInSpace, useRoute } from "./route.js";

const PAGES = { overview: Overview, regions: Regions, keys: Keys, leases: Leases, locks: Locks };
const THEMES = { system: "Auto theme", light: "Light theme", dark: "Dark theme" };
const THEME = "flaredb-theme";
const DRAFT_KEPT = "Changes to a key were not saved. To continue, sign in as the same user without reloading.";

function ThemeSelect() {
  const [theme, setTheme] = useState(localStorage.getItem(THEME) ?? "system");
  useLayoutEffect(() => {
    localStorage.setItem(THEME, theme);
    document.documentElement.dataset.theme = theme;
    dispatchEvent(new Event("themechange"));
  }, [theme]);
  return html`<${Select} label="Theme" options=${THEMES} value=${theme} onChange=${setTheme} />`;
}

function SignIn({ error, onToken }) {
  function submit(event) {
    event.preventDefault();
    token.set(event.target.elements.token.value.trim());
    onToken();
  }
  return html`
    <form class="card stack sign-in" onSubmit=${submit}>
      <h2>Sign in</h2>
      <p>Enter a token, or install a client certificate in your browser.</p>
      ${!drafts.isEmpty() && html`<p class="notice warn" role="alert">${DRAFT_KEPT}</p>`}
      <label>Token<input name="token" type="password" pattern="[ -~]+" autocomplete="off" required /></label>
      <${ErrorNotice} error=${token.get() && error} />
      <button class="primary">Sign in</button>
      <p class="muted">An administrator creates a token with <code>flaredb user token create NAME</code>.</p>
    </form>`;
}

function signOut() {
  if (!drafts.isEmpty() && !confirm("Sign out, and discard the unsaved changes in this tab?")) return;
  drafts.discardAll();
  token.clear();
  location.replace(location.pathname);
}

function App() {
  const route = useRoute();
  const session = useQuery("session", {});
  const page = Object.hasOwn(PAGES, route.page) ? route.page : "overview";
  useLayoutEffect(() => addEventListener("unauthenticated", session.reload), []);
  useEffect(() => void (document.title = `${capitalize(page)} · FlareDB`), [page]);
  const href = (name) => (name === "keys" || name === "leases" ? linkInSpace(name) : link(name));
  const tab = (name) => html`<a href=${href(name)} aria-current=${name === page && "page"}>${capitalize(name)}</a>`;
  const content = (user) => html`
    <${DraftNotices} owner=${user.name} />
    <${PAGES[page]} key=${user.name} params=${route.params} user=${user} />`;
  return html`
    <header class="top">
      <span class="brand"><img src="assets/logo.svg" alt="" />FlareDB</span>
      <nav aria-label="Main">${Object.keys(PAGES).map(tab)}</nav>
      <div class="account">
        <span>${session.data?.name}</span>
        ${token.get() && html`<button onClick=${signOut}>Sign out</button>`}
        <${ThemeSelect} />
      </div>
    </header>
    <main class="stack">
      <h1 class="visually-hidden">${capitalize(page)}</h1>
      ${
        session.error?.status === 401
          ? html`<${SignIn} error=${session.error} onToken=${session.reload} />`
          : html`<${Loaded} query=${session}>${content}<//>`
      }
    </main>`;
}

render(html`<${App} />`, /** @type {HTMLElement} */ (document.getElementById("app")));
