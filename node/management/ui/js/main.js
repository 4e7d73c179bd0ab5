// The entry point: login or shell, and the router.

import { api, health, Refusal, whenLoggedOut } from "./api.js";
import { fill, h } from "./dom.js";
import { router } from "./router.js";
import { forget, keep, restore, session, use, whenTabsChange } from "./session.js";
import { shell } from "./shell.js";
import { stopWatching, watch } from "./status.js";
import { toasts } from "./toast.js";
import { routes } from "./routes.js";
import { loginPage } from "./pages/login.js";

const app = document.getElementById("app");
let pages = null;

document.body.append(toasts);
document.querySelector(".skip").addEventListener("click", (event) => {
  event.preventDefault(); // its address is no page
  document.getElementById("main")?.focus();
});

function loggedOut() {
  if (pages) leave("Your session has ended. Log in again.");
}
whenLoggedOut(loggedOut);
whenTabsChange({ loggedIn: begin, loggedOut });

// enter logs the user in and shows the pages.
async function enter() {
  const who = await api.get(["whoami"]); // alone, so that a wrong password counts as one failed login
  const [overview, vhosts] = await Promise.all([
    api.get(["overview"], { disable_stats: true, columns: "cluster_name,node,warren_version" }),
    api.get(["vhosts"], { columns: "name" }),
  ]);
  Object.assign(session, {
    user: who.name,
    tags: [who.tags].flat(),
    vhosts: vhosts.map((v) => v.name),
    node: overview.node,
    cluster: overview.cluster_name,
    version: overview.warren_version,
  });
  if (!session.vhosts.includes(session.vhost)) session.vhost = null;
  keep();
  pages?.stop();
  const frame = shell({ onLeave: () => leave(""), onVHost: chooseVHost });
  app.replaceChildren(frame.element);
  pages = router(frame.main, routes, frame.select);
  if (!location.hash) history.replaceState(null, "", "#/overview");
  pages.show();
  watch();
}

function chooseVHost(vhost) {
  session.vhost = vhost;
  keep();
  pages.show({ focus: false });
}

function leave(message) {
  pages?.stop();
  pages = null;
  stopWatching();
  forget();
  showLogin(message);
}

function showLogin(message) {
  document.title = "Log in · Warren";
  app.replaceChildren(
    loginPage({
      message,
      async login(user, password) {
        use(user, password);
        try {
          await enter();
        } catch (e) {
          forget();
          if (e instanceof Refusal && e.loggedOut) throw new Error("Wrong name or password, or this user may not log in from here.");
          throw e;
        }
      },
    }),
  );
  app.querySelector("input")?.focus();
}

// begin restores the tab's page. It retries while the node cannot check the user.
async function begin() {
  await restore();
  if (!session.authorization) {
    showLogin("");
    const answer = await health().catch(() => ({}));
    if (answer.diverged) showLogin(`${answer.node}: ${answer.reason}.`); // no login can succeed
    return;
  }
  try {
    await enter();
  } catch (e) {
    if (e instanceof Refusal && !e.unavailable) return leave(e.loggedOut ? "" : e.message);
    fill(app, h("div", { class: "starting", role: "status" }, h("p", {}, e.message, " Retrying…")));
    setTimeout(begin, 2000);
  }
}

begin();
