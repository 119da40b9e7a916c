// The view of the messages: the search, whose filters are in the address, and the numbers by workflow.
"use strict";

const mostFound = 20;

// todo has the words for what an operator has to do, by the codes of the API.
const todo = {
  wait: "", repeat: "begin it anew", check: "look where it was sent, then repeat what is missing",
  finish: "it was published: do only what follows", look: "ask who put it: it is no message",
  retry: "it waits for you: retry or cancel it",
};
const todoOf = (m) => m.delivered && m.todo === "repeat" ? "awaits next delivery" : todo[m.todo] ?? m.todo ?? "";

// isUnderWay reports whether the master works on a message, or may do so. A run that is running goes on by itself.
const isUnderWay = (m) => m.todo === "wait" || m.maybeRunning || m.state === "running";

const idOf = (m) => visible(m.id) + (m.idEncoding ? " (base64)" : "");
const kinds = {
  done: "good", completed: "good", failed: "bad", error: "bad", "given-up": "bad", interrupted: "bad",
  running: "busy", "in-flight": "busy", "in-progress": "busy", "in-doubt": "busy", retrying: "bad",
  "possibly running": "busy", "failed-for-good": "bad", replaced: "bad",
};
const phases = ["working", "queued", "sleeping", "retrying", "waiting"];
const stateOf = (state) => make("span", "state " + (kinds[state] || ""), state);
const sourceOf = (answer) => answer.warning ? "Note: " + answer.warning + "." : answer.copy ? "This is a copy; the master is " + answer.copy.of + "." : "";

// errorOf returns the error of a message together with that of its failed step.
const errorOf = (m) => m.state === "cancelled" ? "" : [m.error, m.stepError].filter((part) => part).join(", after: ");

// partsOf returns the progress of a message whose handler calls profiler.Each, or nothing.
const partsOf = (m) => !m.parts ? "" : ["done", "open", "rejected", "repeated"]
  .map((word) => m.parts[word].toLocaleString() + " " + word).join(", ");

// aheadLink returns a link to the run that the queued run m is waiting for. The linked run can belong to another
// workflow than m.
function aheadLink(m) {
  const workflow = m.behindWorkflow || m.workflow;
  return messageLink(visible(m.behind), `flow/${workflow}/${m.behind}`, "", workflow);
}

// labelsOf returns a link for each label of a message, which lists the messages with that label.
function labelsOf({ labels }) {
  const texts = Object.entries(labels || {}).map(([name, value]) => name + "=" + value);
  const links = texts.map((search) => linkTo(visible(search), addressOf("messages", { search })));
  return links.length ? make("span", "labels", ...joined(links, " ")) : "";
}

const interruptedNote = (n) => n ? ` (${n.toLocaleString()} interrupted)` : "";

// failuresOf says how often a message has failed, in a list that is selected by failures.
function failuresOf({ failures }) {
  if (!failures) return "";
  if (!failures.count) return "before and after this time";
  const times = count(failures.count, "time") + interruptedNote(failures.interrupted);
  return failures.mayBeMore ? "at least " + times : times;
}

// tookOf returns the time of the longest attempt, or that of the one in progress if it is longer.
const tookOf = ({ tookUs = null, soFarUs }) => soFarUs > tookUs ? stepTime(soFarUs) + " so far" : stepTime(tookUs);

// remarkOf returns what is wrong with a message in a list.
const remarkOf = (m) => [
  m.unfinished,
  m.behind && "behind " + m.behind + (m.orderKey ? ", order key " + m.orderKey : ""),
  m.repeated && "repeated: " + m.repeated.join(", "),
  m.doubt && (m.failedStep || !isUnderWay(m)) && "in doubt: " + m.doubt.join(", "),
  errorOf(m).split("\n")[0],
].filter((part) => part).join("; ");

// filterFields has the id of the field for each filter in the address.
const filterFields = {
  search: "search", orderKey: "search-order-key", state: "search-state", workflow: "search-workflow",
  slowerThan: "search-slower", step: "search-step", failedStep: "search-failed-step",
};

// scopeOf returns the fields of the address that only the profile's links set. The field slowest names a message that
// may have been evicted.
const scopeOf = ({ fromMs, toMs, failedAttempt, slowest }) => ({ fromMs, toMs, failedAttempt, slowest });

let listed = {}; // These are the filters of the list, and in the field "after" the place where its page begins.
let found = null; // This is the page that the list shows.
let nextSearch = 0; // when

const droppedNote = (n, details) =>
  n && `The search may have missed ${count(n, "message")} whose ${details} were dropped to save memory.`;

// scopeNote returns the sentences above a list to which the profile has led, with links that widen the list.
function scopeNote({ fromMs, toMs, failedAttempt, slowest, workflow }) {
  const without = (label, fields) => linkTo(label, addressOf("messages", { ...listed, ...fields, after: "" }));
  const [from, to] = [fromMs, toMs].map((ms) => new Date(+ms).getTime() && clock(+ms));
  const when = [from && "from " + from, to && "until " + to].filter((part) => part).join(" ");

  return [
    when && [`Only what ended ${when} counts (`, without("any time", { fromMs: "", toMs: "", slowest: "" }), "). "],
    failedAttempt && ["Only messages with a failed attempt are listed (", without("all", { failedAttempt: "" }), "). "],
    slowest && ["The slowest was ", slowestLink(slowest, workflow), "."],
  ].flat();
}

// foundNote returns the sentences below the list.
function foundNote(page) {
  const { messages, matches, before = 0, completeSince, errorsDropped, labelsDropped, copy, warning } = page;
  const [first, last, all] = [before + 1, before + messages.length, matches].map((n) => n.toLocaleString());
  const sentences = [
    !messages.length && (matches ? "No further message was found." : "No message was found."),
    messages.length && matches > messages.length && `These are ${first} to ${last} of ${all}.`,
    completeSince && `The list reaches back to ${clock(completeSince)}; messages that ended earlier may have been ` +
      "evicted.",
    droppedNote(errorsDropped, "errors"),
    droppedNote(labelsDropped, "labels"),
    page.timesMissing && `The list leaves out ${count(page.timesMissing, "message")} whose times are not stored.`,
    sourceOf({ copy, warning }),
  ];

  const lacksAdvice = copy && messages.some((m) => m.inFlight);
  const advice = lacksAdvice ? [" Only ", masterLink("the master's page"), " says what to do about a message."] : [];
  return [sentences.filter((sentence) => sentence).join(" "), ...advice];
}

// drawFound lists a page of messages, or nothing for null.
function drawFound(page) {
  found = page;
  const messages = page?.messages || [];
  text("step-took", visible(listed.step || "Step") + " took");
  text("failed-times", listed.failedStep ? visible(listed.failedStep) + " failed" : "Failed");
  rows("found", messages.map((m) => [
    messageLink(idOf(m), m.key, m.idEncoding, m.workflow), stateOf(m.maybeRunning ? "possibly running" : m.phase || m.state),
    visible(m.workflow), visible(m.failedStep || m.step),
    clock(m.updated), tookOf(m), stepTime(m.stepTookUs ?? null), failuresOf(m),
    labelsOf(m), partsOf(m), todoOf(m), visible(remarkOf(m)),
  ]));
  at("found-table").hidden = !messages.length;
  draw("found-note", ...page ? foundNote(page) : []);

  at("first-page").href = addressOf("messages", { ...listed, after: "" });
  at("next-page").href = addressOf("messages", { ...listed, after: page?.next });
  setHidden("first-page", !listed.after, "pages");
  setHidden("next-page", !page?.next, "pages");
}

// search requests the list. A text is also looked for in labels, idempotency keys, and the errors of steps.
async function search() {
  const isLast = takeTurn("found"), began = Date.now();
  const { state, slowerThan, slowest, ...filters } = listed, hasText = !!filters.search;
  const slowerThanUs = slowerThan && Math.max(1, parseDuration(slowerThan));
  const fields = { ...filters, slowerThanUs, [phases.includes(state) ? "phase" : "state"]: state, limit: mostFound };
  fields.anyEnding = true;

  nextSearch = Infinity;
  try {
    if (Number.isNaN(slowerThanUs)) throw new Error(`"${slowerThan}" is no duration; write one such as 250ms or 5s`);
    const path = "v1/messages?" + query({ ...fields, deep: hasText, inLabels: hasText, exactFirst: hasText });
    const page = await ask(path, { timeout: 6 * patience });
    if (!isLast()) return;
    drawFound(page);
    nextSearch = dueAgain(began);
  } catch (failed) {
    if (!isLast()) return;
    drawFound(null);
    text("found-note", "The list is not shown: " + explain(failed));
    nextSearch = 0;
  }
}

// lookAtFound keeps the list current. Until the search is due again, it reads each message of the page by its key,
// which costs the same in a cache of any size. If a message is gone, the search is repeated at once.
async function lookAtFound() {
  if (Date.now() >= nextSearch) return search();

  const page = found;
  if (!page?.messages.length) return;
  try {
    const reread = async ({ key, idEncoding, workflow, stepTookUs, failures }) =>
      ({ ...await askForMessage({ id: key, idEncoding, workflow }), stepTookUs, failures });
    const messages = await Promise.all(page.messages.map(reread));
    if (found === page) drawFound({ ...page, messages, copy: messages[0].copy, warning: messages[0].warning });
  } catch {
    if (found === page) await search();
  }
}

const askForMessage = ({ id, idEncoding, workflow }) =>
  ask("v1/messages/show?" + query({ id, idEncoding, workflow, brief: true }));

// setFilters makes the list that of other filters. The links back to the list keep them.
function setFilters(filters) {
  listed = filters;
  at("messages-tab").href = at("back").href = addressOf("messages", listed);
  draw("found-scope", ...scopeNote(listed));
  nextSearch = 0;
}

// enterList fills the form from the fields of the address.
function enterList(fields) {
  const filters = scopeOf(fields);
  for (const [name, id] of Object.entries(filterFields)) {
    filters[name] = fields[name] || "";
    choose(id, filters[name]);
  }
  filters.after = fields.after;

  // Another list is read from its top.
  const isScrolledPast = at("search-form").getBoundingClientRect().top < 0;
  if (isScrolledPast && query(filters) !== query(listed)) at("search-form").scrollIntoView();
  setFilters(filters);
}

// submitSearch lists the first page for only the form's filters, and puts them into the address.
function submitSearch() {
  const filters = Object.fromEntries(Object.entries(filterFields).map(([name, id]) => [name, at(id).value]));
  setFilters({ ...filters, search: filters.search.trim() });
  if (address().view === "messages") window.history.replaceState(null, "", addressOf("messages", listed));
  search();
}

const searchSoon = afterTyping(submitSearch);
for (const field of Object.values(filterFields).map(at)) {
  if (field.options) field.addEventListener("change", submitSearch);
  else field.addEventListener("input", searchSoon);
}
at("search-form").addEventListener("submit", (event) => {
  event.preventDefault();
  submitSearch();
});

// countLink returns a number of messages, which leads to their list.
function countLink(w, state) {
  if (!w.counts[state]) return "";
  const link = linkTo(w.counts[state].toLocaleString(), addressOf("messages", { state, workflow: w.name }));
  link.className = kinds[state] || "";
  return link;
}

function dueCell(w) {
  const warning = make("p", "quiet bad", w.scheduleWarning ?? "");
  return make("div", "", clock(w.nextDue), make("p", "quiet", w.cron + ", " + w.zone), warning);
}

async function lookAtWorkflows() {
  try {
    const { workflows, ageMs, warning } = await ask("v1/messages/workflows?reuse=1", { timeout: 6 * patience });
    at("workflows-box").hidden = !workflows.length;
    text("workflows-note", (ageMs > 5 * every ? "Counted " + span(ageMs) + " ago. " : "") + sourceOf({ warning }));
    rows("workflows", workflows.map((w) => [
      make("div", "", nameOf(visible(w.name)), make("p", "quiet bad", w.noProgram ? "no program defines it" : "")),
      ...["in-flight", ...phases, "given-up", "done", "failed", "cancelled"].map((word) => countLink(w, word)),
      w.nextDue ? dueCell(w) : "",
    ]));
    const choice = at("search-workflow");
    const missing = workflows.filter((w) => ![...choice.options].some((o) => o.value === w.name));
    choice.append(...missing.map((w) => new Option(visible(w.name), w.name)));
  } catch (failed) {
    if (failed.needsToken) at("workflows-box").hidden = true; // The search already asks for the token.
    text("workflows-note", "The numbers are out of date: " + explain(failed));
  }
}
