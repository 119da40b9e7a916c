// The search for messages, and the page of one message, whose address is #id=…&workflow=…. It uses the helpers of
// dashboard.js. Whatever comes from outside is set as text, never as HTML.
"use strict";

const mostFound = 20;
const typingPause = 300; // ms without a key, after which the search begins

const idOf = (m) => visible(m.id) + (m.idEncoding ? " (base64)" : "");
const kinds = {
  done: "good", completed: "good", failed: "bad", error: "bad", "given-up": "bad", interrupted: "bad",
  running: "busy", "in-flight": "busy", "in-progress": "busy", "in-doubt": "busy", retrying: "bad",
  "failed-for-good": "bad", replaced: "bad",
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

// remarkOf returns what is wrong with a message in a list.
const remarkOf = (m, copy) => [
  m.unfinished,
  m.behind && "behind " + m.behind + (m.orderKey ? ", order key " + m.orderKey : ""),
  m.repeated && "repeated: " + m.repeated.join(", "),
  m.doubt && (m.failedStep || !isUnderWay(m, copy)) && "in doubt: " + m.doubt.join(", "),
  errorOf(m).split("\n")[0],
].filter((part) => part).join("; ");

// listMessages requests a list. A search also covers idempotency keys, and the errors of effects and steps.
function listMessages(filters) {
  const options = { headers: headers(), signal: AbortSignal.timeout(6 * patience) };
  return ask("v1/messages?" + query({ ...filters, deep: !!filters.search }), options);
}

// foundNote returns the sentences below the list of a search.
const foundNote = (page) => [
  page.matches > page.messages.length && "These are the newest " + page.messages.length + " of " + page.matches + ".",
  !page.matches && "No message was found.",
  page.completeSince && "The list reaches back to " + new Date(page.completeSince).toLocaleString() +
    "; messages that ended earlier may have been evicted.",
  sourceOf(page),
].filter((sentence) => sentence).join(" ");

// drawFound lists the messages that a search has found.
function drawFound(messages, copy) {
  rows("found", messages.map((m) => [
    messageLink(idOf(m), m.key, m.idEncoding, m.workflow), stateOf(m.phase || m.state),
    visible(m.workflow), visible(m.failedStep || m.step),
    clock(m.updated), partsOf(m), m.todo === "wait" ? "" : todoOf(m), visible(remarkOf(m, copy)),
  ]));
  at("found-table").hidden = !messages.length;
  foundKeys = new Set(messages.map((m) => m.key));
  drawFlights(flights);
}

// refreshFound repeats the search, unless that would read much of a large cache.
async function refreshFound() {
  const isCheap = !at("search").value && !at("search-order-key").value && !at("search-state").value;
  if (isCheap || known?.cache?.entries <= smallCache) await search();
}

async function search() {
  const isLast = takeTurn("found");
  try {
    const word = at("search-state").value;
    const page = await listMessages({
      search: at("search").value.trim(), [phases.includes(word) ? "phase" : "state"]: word,
      workflow: at("search-workflow").value, orderKey: at("search-order-key").value, limit: mostFound,
    });
    if (!isLast()) return;
    drawFound(page.messages, page.copy);
    text("found-note", foundNote(page));
  } catch (failed) {
    if (!isLast()) return;
    drawFound([]);
    text("found-note", "The list is not shown: " + explain(failed));
  }
}

let typing = 0;
const searchSoon = () => {
  clearTimeout(typing);
  typing = setTimeout(route, typingPause);
};
at("search").addEventListener("input", searchSoon);
at("search-order-key").addEventListener("input", searchSoon);
at("token").addEventListener("input", searchSoon);
at("search-state").addEventListener("change", search);
at("search-workflow").addEventListener("change", search);
at("search-form").addEventListener("submit", (event) => {
  event.preventDefault();
  search();
});

// listState lists the messages of one workflow or all in a state or phase, and scrolls to them.
function listState(word, workflow) {
  at("search").value = "";
  at("search-order-key").value = "";
  at("search-workflow").value = workflow;
  at("search-state").value = word;
  search().then(() => at("search-form").scrollIntoView());
}

// A click changes no address if the list was opened before.
addEventListener("click", (event) => {
  if (location.hash && event.target.hash === location.hash) arrive();
});

// countButton returns a number of runs, which lists them when it is clicked.
function countButton(w, word) {
  if (!w.counts[word]) return "";
  const button = make("button", kinds[word] || "", w.counts[word].toLocaleString());
  Object.assign(button.dataset, { word, workflow: w.name });
  return button;
}
at("workflows").addEventListener("click", ({ target: { dataset } }) => {
  if (dataset.word) listState(dataset.word, dataset.workflow);
});

function dueCell(w) {
  const due = new Date(w.nextDue).toLocaleString([], { timeZoneName: "short" });
  const warning = make("p", "quiet bad", w.scheduleWarning ?? "");
  return make("div", "", due, make("p", "quiet", w.cron + ", " + w.zone), warning);
}

let counted = ""; // The search is repeated when the master or the counts change. This is their JSON.
async function lookAtWorkflows() {
  if (chosen()) return;
  try {
    const options = { headers: headers(), signal: AbortSignal.timeout(6 * patience) };
    const { workflows, ageMs, warning } = await ask("v1/messages/workflows?reuse=1", options);
    at("workflows-box").hidden = !workflows.length;
    text("workflows-note", (ageMs > 5 * every ? "Counted " + span(ageMs) + " ago. " : "") + sourceOf({ warning }));
    rows("workflows", workflows.map((w) => [
      make("div", "", nameOf(visible(w.name)), make("p", "quiet bad", w.noProgram ? "no program defines it" : "")),
      ...["in-flight", ...phases, "given-up", "done", "failed", "cancelled"].map((word) => countButton(w, word)),
      w.nextDue ? dueCell(w) : "",
    ]));
    const choice = at("search-workflow");
    const missing = workflows.filter((w) => ![...choice.options].some((o) => o.value === w.name));
    choice.append(...missing.map((w) => new Option(visible(w.name), w.name)));

    const before = counted;
    counted = JSON.stringify([known?.master?.name, workflows]);
    if (counted !== before && known?.cache?.entries <= smallCache) search();
  } catch (failed) {
    text("workflows-note", "The numbers are out of date: " + explain(failed));
  }
}

// chosen returns the message that the address names, or null.
function chosen() {
  const fields = new URLSearchParams(location.hash.slice(1));
  return fields.get("id") ? { id: fields.get("id"), idEncoding: fields.get("idEncoding") || "", workflow: fields.get("workflow") || "" } : null;
}

const exact = (when) => new Date(when).toLocaleString([], {
  ...(new Date(when).toDateString() === new Date().toDateString() ? {} : { month: "short", day: "numeric" }),
  hour: "2-digit", minute: "2-digit", second: "2-digit", fractionalSecondDigits: 3, hourCycle: "h23",
});

const ignoredText = { duplicate: ", ignored as a duplicate", misfit: ", skipped because it does not fit" };

// eventOf returns the cell that says what has happened in an event.
function eventOf(e) {
  if (e.ignored) return make("span", "", stateOf(e.type), ignoredText[e.ignored] || ", ignored");
  if (e.type !== "attempt") return make("span", "", e.repeated ? "repeated, " : "", stateOf(e.type));
  const skipped = e.skipped ? ", skips " + count(e.skipped, "completed step") : "";
  return make("span", "", make("b", "state", "attempt " + e.attempt), skipped);
}

// drawEvents draws a row for each event.
function drawEvents(m) {
  rows("steps", (m.story || m.timeline).map((e) => {
    if (e.type === "missing") return ["", "", "", e.label, "", ""];
    if (e.type === "omitted") return ["", "", "", count(e.size, "event") + " left out", "", "interlok-ha messages show --all has them."];
    const detail = e.error || e.preview || e.child || "";
    const until = e.until ? (e.type === "error" ? "next try at " : "until ") + clock(e.until) : "";
    const size = !e.error && detail.endsWith("…") ? e.size + " bytes in all" : "";
    const parts = [detail && make("code", "", visible(detail, "\n\t")), (until || size) && make("p", "quiet", until || size)].filter((p) => p);
    return [
      e.time ? exact(e.time) : "", visible(e.instance || ""), visible(e.label || (e.step || "").replace(/#1$/, "")),
      eventOf(e),
      !e.tookUs ? "" : e.tookUs < 1000 ? "<1 ms" : span(e.tookUs / 1000),
      parts.length ? make("div", "", ...parts) : "",
    ];
  }));
}

// The receiver may have acted in an effect with one of these states.
const doubtStates = ["failed", "in-doubt"];
const mayHaveHappened = "may have happened, so ask its receiver before you undo anything";

// drawEffects draws a row for each effect of a delivery.
function drawEffects(m) {
  at("effects-table").hidden = !m.effects;
  rows("effects", (m.effects || []).map((e) => [
    visible(e.name) + (e.undo ? " (undo)" : ""), visible(e.id),
    make("code", "", e.key), String(e.tries), stateOf(e.state),
    doubtStates.includes(e.state) ? "It " + mayHaveHappened + "." : visible(e.error?.split("\n")[0] || ""),
  ]));
}

let shown = null; // the message on the page
let answered = null; // the state that the answer to a button describes, and since when
const canRetry = (m) => m.run ? !["running", "done"].includes(m.state) :
  m.delivered && ["failed", "given-up", "cancelled"].includes(m.state);

function showMessage(m) {
  shown = m;
  if (answered && m.state !== answered.state && new Date(m.updated) >= answered.since) {
    if (!at("message-answer").classList.contains("bad")) text("message-answer", "");
    answered = null;
  }
  at("retry").hidden = !canRetry(m);
  at("cancel").hidden = !m.inFlight && !m.dropped;
  at("message-body").hidden = false;
  at("message-note").className = "quiet";
  draw("message-note", sourceOf(m), ...m.copy ? [" ", masterLink("The master's page"), " has the newest state."] : []);
  text("message-title", idOf(m));
  text("message-state", m.state, "badge " + (kinds[m.state] || ""));
  const first = m.run ? m.started : m.story?.[0].time, started = first || m.started;
  draw("message-facts", ...facts([
    ["Workflow", visible(m.workflow)],
    ["Phase", m.phase],
    ["Order key", visible(m.orderKey || "")],
    ["Behind", m.behind && aheadLink(m)],
    ["Parts", partsOf(m)],
    ["Parent", m.parent && messageLink(visible(m.parent.replace("flow/", "")), m.parent, "", m.parent.split("/")[1])],
    [first ? "Started" : "Last attempt", started && new Date(started).toLocaleString()],
    ["Changed", new Date(m.updated).toLocaleString()],
    ["Done by", visible((m.doneBy || []).join(", "))],
    ["Failed in", visible(m.failedStep || "")],
    ["Error", errorOf(m) && make("span", "long", visible(errorOf(m), "\n\t"))],
    ["Trouble", !m.findings && m.unfinished && "It " + m.unfinished + "."],
    ["Now", visible(m.now || "")],
  ]));
  drawFindings("troubles", m.findings || []);
  drawTrace(m);
  drawEvents(m);
  drawEffects(m);
}

async function lookAtMessage() {
  const of = chosen(), isLast = takeTurn("message");
  if (!of) return;
  try {
    const m = await ask("v1/messages/show?" + query({ ...of, brief: true }), { headers: headers() });
    if (isLast()) showMessage(m);
  } catch (failed) {
    if (isLast()) text("message-note", "The message could not be loaded: " + explain(failed), "bad");
  }
}

// route shows the page that the address names.
function route() {
  const of = chosen();
  document.body.classList.toggle("one-message", !!of);
  at("message").hidden = !of;
  return of ? lookAtMessage() : search();
}

// leave forgets all that belongs to the page of a message, including the answers that are still under way.
function leave() {
  shown = answered = null;
  takeTurn("message");
  takeTurn("message-answer");
  setQuestion(null);

  at("message-body").hidden = true;
  text("message-state", "", "");
  for (const id of ["message-note", "message-answer", "message-facts", "troubles", "trace-rows", "steps", "effects"]) draw(id);
}

// arrive shows the page of a new address. The event is that of the change, if there was one.
function arrive(event) {
  leave();
  text("message-title", visible(chosen()?.id || ""));
  route();

  // The keyboard goes on at the message's title, or at the link that has led to the message.
  if (chosen()) {
    scrollTo(0, 0);
    at("message-title").focus({ preventScroll: true });
  } else if (event) {
    const { hash } = new URL(event.oldURL);
    [...document.links].find((link) => hash.startsWith("#id=") && link.hash === hash)?.focus();
  }

  const state = new URLSearchParams(location.hash.slice(1)).get("state");
  if (state) listState(state, "");
}

const retryOutcome = (m) => m.keepsCancel ?
  "It keeps its cancel, and runs only the compensations that are left; to do its work again, start a new run." :
  m.cancelledChild ? "It gets an error from its child " + visible(m.cancelledChild) +
    ", which keeps its cancel; to do its work again, start a new run." :
  m.lostTurn ? "It goes on after all newer runs with its order key, and may overwrite their work." :
  m.run ? "It goes on." : "It may run again, and skips its completed effects.";
const doubtSentence = (e) => " The effect " + visible(e.name) + " with the key " + e.key + " " + mayHaveHappened + ".";
const cancelOutcome = (m) => m.run && m.inFlight ?
  "It is being cancelled, and ends after its compensations; interlok-ha messages cancel ID cuts them off." :
  "It is cancelled." + (m.effectsInDoubt || []).map(doubtSentence).join("");

// With once, a repeated cancel does not cut off compensations.
const changeBody = () => ({ id: shown.key, idEncoding: shown.idEncoding, workflow: shown.workflow, once: true });
for (const [id, outcome] of [["retry", retryOutcome], ["cancel", cancelOutcome]]) {
  const label = at(id).textContent;
  order(id, {
    path: "v1/messages/" + id,
    label: () => label,
    body: changeBody,
    line: "message-answer",
    done(m) {
      const staysTrue = m.keepsCancel || m.cancelledChild || m.lostTurn;
      answered = staysTrue ? null : { state: id === "retry" && m.run ? "running" : m.state, since: new Date(m.updated) };
      text("message-answer", outcome(m) + (m.changedBy ? " The master " + m.changedBy + " has made the change." : ""));
      lookAtMessage();
    },
  });
}
addEventListener("hashchange", arrive);
arrive();
setTimeout(round, 2 * every, lookAtMessage, 2 * every);
round(lookAtFlights, 3 * every);
round(lookAtWorkflows, 2 * every);
