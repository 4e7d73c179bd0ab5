// The login, and the settings in this browser. The password is in sessionStorage, and a new tab gets
// it from an open one. localStorage holds only the time of the login: removing it logs out all tabs,
// including suspended ones.

const loginKey = `warren.login:${new URL(".", document.baseURI).pathname}`; // a proxy may serve several clusters on one host
const loginHours = 8;
const answerWait = 500; // milliseconds until a new tab shows the form

const tabs = new BroadcastChannel(loginKey);
let login = {}; // since: its time; shared: localStorage has that time
let onAnswer = null; // set while a new tab waits for the others

function read(storage, key) {
  try {
    return storage.getItem(key);
  } catch {
    return null;
  }
}

function write(storage, key, value) {
  try {
    if (value === null) storage.removeItem(key);
    else storage.setItem(key, value);
  } catch {
    /* storage is off or full: it is remembered until the page goes */
  }
}

export const session = { user: "", authorization: "", tags: [], vhosts: [], vhost: null, node: "", cluster: "" };

function base64(text) {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)));
}

// ended reports whether the login has expired, or another tab has logged out.
export const ended = () => Date.now() - login.since > loginHours * 3600e3 || (login.shared && read(localStorage, loginKey) !== String(login.since));

// adopt takes a login from this tab's storage or from another tab, if it is still valid.
function adopt(kept) {
  if (!kept?.authorization) return false;
  login = { since: kept.since, shared: kept.shared };
  if (ended()) {
    forget();
    return false;
  }
  Object.assign(session, { user: kept.user, authorization: kept.authorization, vhost: kept.vhost ?? null });
  return true;
}

const stored = () => ({ ...login, user: session.user, authorization: session.authorization, vhost: session.vhost });

// restore finds this tab's login, or asks another tab for it.
export async function restore() {
  try {
    if (adopt(JSON.parse(read(sessionStorage, loginKey)))) return;
  } catch {
    forget();
  }
  if (read(localStorage, loginKey) === null) return;
  await new Promise((done) => {
    onAnswer = done;
    tabs.postMessage("ask");
    setTimeout(done, answerWait);
  });
  onAnswer = null;
}

// whenTabsChange sets what happens when another tab logs in or out.
export function whenTabsChange({ loggedIn, loggedOut }) {
  tabs.onmessage = ({ data }) => {
    if (data === "ask") {
      if (login.shared && !ended()) tabs.postMessage(stored());
    } else if (!session.authorization && adopt(data)) {
      write(sessionStorage, loginKey, JSON.stringify(stored()));
      (onAnswer ?? loggedIn)();
    }
  };
  addEventListener("storage", ({ key }) => {
    if (key !== loginKey && key !== null) return; // null: all was cleared
    if (login.shared && ended()) loggedOut();
    if (!session.authorization && read(localStorage, loginKey) !== null) tabs.postMessage("ask");
  });
}

export function use(user, password) {
  session.user = user;
  session.authorization = `Basic ${base64(`${user}:${password}`)}`;
}

// keep stores a login that the server has accepted.
export function keep() {
  if (!login.since) {
    login.since = Date.now();
    write(localStorage, loginKey, String(login.since));
    login.shared = read(localStorage, loginKey) !== null;
  }
  write(sessionStorage, loginKey, JSON.stringify(stored()));
}

// forget ends the login, in all tabs that share it.
export function forget() {
  if (read(localStorage, loginKey) === String(login.since)) write(localStorage, loginKey, null);
  login = {};
  Object.assign(session, { user: "", authorization: "", tags: [], vhosts: [], vhost: null });
  write(sessionStorage, loginKey, null);
}

let onVHosts = () => {};
export function whenVHostsChange(f) {
  onVHosts = f;
}

// setVHosts updates the list of virtual hosts after a change.
export function setVHosts(names) {
  session.vhosts = names;
  if (!names.includes(session.vhost)) session.vhost = null;
  onVHosts();
}

let onCluster = () => {};
export function whenClusterIsNamed(f) {
  onCluster = f;
}

// setCluster updates the name of the cluster.
export function setCluster(name) {
  session.cluster = name;
  onCluster();
}

// The rights of a user's tags. They only decide what the pages show; the server checks all
// requests.
const tagged = (...tags) => session.tags.some((t) => tags.includes(t));
export const may = {
  administer: () => tagged("administrator"),
  monitor: () => tagged("administrator", "monitoring"),
  makePolicies: () => tagged("administrator", "policymaker"),
};

export const prefs = {
  get(name, otherwise) {
    const text = read(localStorage, `warren.${name}`);
    if (text === null) return otherwise;
    try {
      return JSON.parse(text);
    } catch {
      return text;
    }
  },
  set(name, value) {
    write(localStorage, `warren.${name}`, typeof value === "string" ? value : JSON.stringify(value));
  },
};
