// The frame of the dashboard: its token, and the choice of a view by the address. It is the last script, and starts
// the requests.
"use strict";

// views has what each view does when the address leads to it, and the requests that it repeats while it is shown.
const views = {
  cluster: { looks: [lookAtCache, lookAtMembers] },
  messages: { enter: enterList, looks: [lookAtFound, lookAtWorkflows] },
  message: { enter: enterMessage, looks: [lookAtMessage], tab: "messages" },
  profile: { enter: enterProfile, looks: [lookAtProfile] },
};

const lookAtView = () => Promise.all(views[address().view].looks.map((look) => look()));

// drawToken says whether the instance has accepted the token with which a status was requested.
function drawToken({ redacted, readOnly }) {
  if (readOnly) {
    text("token-note", "This token only reads, and shows no inputs or results.", "good");
  } else if (!redacted) {
    text("token-note", "The token is accepted, and lasts as long as this tab.", "good");
  } else if (hasNoToken) {
    text("token-note", "This instance has no token. To see more, set failover.admin.token.file.", "quiet");
  } else if (token()) {
    const hint = /["'\p{Pi}\p{Pf}]/u.test(token()) ? " Enter it without quotes." : "";
    text("token-note", "This token is wrong." + hint, "bad");
  } else {
    text("token-note", "Without the token, this page shows only codes and counts.", "quiet");
  }
}

// useStorage passes the storage of this tab to a function, unless the browser denies it. The token then lasts until the
// next reload.
function useStorage(use) {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

const storeToken = () => useStorage((storage) => storage.setItem("token", token()));

// takeTokenFromAddress reads the link that `interlok-ha dev` prints. Its token must not stay in the address bar.
function takeTokenFromAddress() {
  const { view, fields: { token: given, ...others } } = address();
  if (!given) return;
  at("token").value = given;
  window.history.replaceState(null, "", addressOf(view, others));
  storeToken();
}

at("token").addEventListener("input", afterTyping(() => {
  follow();
  nextSearch = nextProfile = 0;
  look().then(lookAtView);
}));
at("token").addEventListener("input", () => {
  storeToken();
  drawOrders();
  text("token-note", "Checking …", "quiet");
});
at("token-form").addEventListener("submit", (event) => event.preventDefault());

// arrive shows the view of the address.
function arrive() {
  takeTokenFromAddress();
  leaveMessage();

  const { view, fields } = address();
  const isAnotherView = document.body.dataset.view !== view;
  document.body.dataset.view = view;
  for (const name in views) at(name + "-view").hidden = name !== view;
  for (const tab of at("tabs").children) {
    tab.ariaCurrent = tab.id === (views[view].tab || view) + "-tab" ? "page" : null;
  }

  if (isAnotherView) scrollTo(0, 0);
  views[view].enter?.(fields);
  return lookAtView();
}

addEventListener("hashchange", (event) => {
  const { hash } = new URL(event.oldURL);
  arrive();

  // After a message, the keyboard goes on at the link that has led to it.
  const isBackInList = hash.startsWith("#id=") && address().view === "messages";
  if (isBackInList) [...at("found").querySelectorAll("a")].find((link) => link.hash === hash)?.focus();

  // A chart or a figure that has opened a list is now hidden, and has lost the focus.
  if (hash.startsWith("#/profile") && address().view === "messages") at("search-title").focus({ preventScroll: true });
});

// round looks again and again, but not at a page that nobody sees.
function round(look, pause) {
  setTimeout(async () => {
    if (!document.hidden) await look();
    round(look, pause);
  }, pause);
}

at("token").value = useStorage((storage) => storage.getItem("token")) || "";
arrive();
look().then(() => address().view === "cluster" && lookAtView()); // That view builds on the status.
follow();

round(look, every);
round(lookAtHistory, 15 * every);
for (const [view, { looks }] of Object.entries(views)) {
  for (const look of looks) round(() => address().view === view && look(), 2 * every);
}
