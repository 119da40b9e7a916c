// The page of one message, whose address is #id=…&workflow=….
"use strict";

const ignoredText = { duplicate: ", ignored as a duplicate", misfit: ", skipped because it does not fit" };

// The journal of a run stores a wait as a sleep. Only such a sleep has a label, which names the signals.
const isWait = (e) => e.type === "sleep" && !!e.label;
const deadlineOf = (e) => e.until ? "until " + clock(e.until) : "without a deadline";

// openWaits returns the events of the waits that go on.
function openWaits(m) {
  const lastOfStep = new Map(m.timeline.filter((e) => e.label && e.type !== "signal").map((e) => [e.step, e]));
  return m.state === "running" ? [...lastOfStep.values()].filter(isWait) : [];
}

// eventOf returns the cell that says what has happened in an event.
function eventOf(e) {
  if (e.ignored) return make("span", "", stateOf(e.type), ignoredText[e.ignored] || ", ignored");
  if (isWait(e)) return stateOf("waiting");
  if (e.type === "woke" && e.signal) return make("span", "", "received " + visible(e.signal.split("#")[0]));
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
    const nextTry = e.until && e.type === "error" ? "next try at " + clock(e.until) : "";
    const until = nextTry || (e.until || isWait(e) ? deadlineOf(e) : "");
    const size = !e.error && detail.endsWith("…") ? e.size + " bytes in all" : "";
    const parts = [detail && make("code", "", visible(detail, "\n\t")), (until || size) && make("p", "quiet", until || size)].filter((p) => p);
    return [
      e.time ? clock(e.time) : "", visible(e.instance || ""), visible(e.label || (e.step || "").replace(/#1$/, "")),
      eventOf(e),
      e.tookUs ? stepTime(e.tookUs) : "",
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
let answered = null; // the state that the answer to a button describes, since when, and its words for later
const canRetry = (m) => m.run ? !["running", "done"].includes(m.state) :
  m.delivered && ["failed", "given-up", "cancelled"].includes(m.state);

function showMessage(m) {
  shown = m;
  const hasMovedOn = answered && m.state !== answered.state && new Date(m.updated) >= answered.since;
  if (hasMovedOn && !at("message-answer").querySelector(".bad")) {
    const hasFailed = ["failed", "given-up"].includes(m.state);
    text("message-answer", answered.later + (hasFailed ? ", and has failed since then." : "."));
    answered.state = null; // From now on the answer follows the state.
  }
  setHidden("retry", !canRetry(m), "message-controls");
  setHidden("cancel", !m.inFlight && !m.dropped, "message-controls");
  at("message-body").hidden = false;
  at("message-note").className = "quiet";
  draw("message-note", sourceOf(m), ...m.copy ? [" ", masterLink("The master's page"), " has the newest state."] : []);
  text("message-title", idOf(m));
  text("message-state", m.state, "badge " + (kinds[m.state] || ""));
  const first = m.run ? m.started : m.story?.[0].time, started = first || m.started;
  draw("message-facts", ...facts([
    ["Workflow", visible(m.workflow)],
    ["Phase", m.maybeRunning ? "possibly running" : m.phase],
    ["Took", m.run && tookOf(m)],
    ["Deadline", openWaits(m).map((e) => `${e.until ? clock(e.until) : "none"} (${visible(e.label)})`).join(", ")],
    ["Labels", labelsOf(m)],
    ["Order key", visible(m.orderKey || "")],
    ["Behind", m.behind && aheadLink(m)],
    ["Parts", partsOf(m)],
    ["Parent", m.parent && messageLink(visible(m.parent.replace("flow/", "")), m.parent, "", m.parent.split("/")[1])],
    [first ? "Started" : "Last attempt", started && clock(started)],
    ["Changed", clock(m.updated)],
    ["Done by", visible((m.doneBy || []).join(", "))],
    ["Failed in", visible(m.failedStep || "")],
    ["Error", errorOf(m) && make("span", "long", visible(errorOf(m), "\n\t"))],
    ["Trouble", !m.findings && m.unfinished && "It " + m.unfinished + "."],
    ["Now", visible(inOwnZone(m.now || ""))],
  ]));
  drawFindings("troubles", m.findings || []);
  drawTrace(m);
  drawEvents(m);
  drawEffects(m);
}

async function lookAtMessage() {
  const { view, fields } = address(), isLast = takeTurn("message");
  if (view !== "message") return;
  try {
    const m = await askForMessage(fields);
    if (isLast()) showMessage(m);
  } catch (failed) {
    if (!isLast()) return;
    if (failed.needsToken) leaveMessage();
    text("message-note", "The message could not be loaded: " + explain(failed), "bad");
  }
}

// enterMessage begins the page of a message. The keyboard goes on at its title.
function enterMessage({ id }) {
  text("message-title", visible(id));
  scrollTo(0, 0);
  at("message-title").focus({ preventScroll: true });
}

// leaveMessage forgets all that belongs to the page of a message, including the answers that are still under way.
function leaveMessage() {
  shown = answered = null;
  takeTurn("message");
  takeTurn("message-answer");
  setQuestion(null);

  at("message-body").hidden = true;
  text("message-state", "", "");
  const parts = ["message-note", "message-answer", "message-facts", "troubles", "trace-rows", "steps", "effects"];
  parts.forEach((id) => draw(id));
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
for (const [id, outcome, past] of [["retry", retryOutcome, "retried"], ["cancel", cancelOutcome, "cancelled"]]) {
  const label = at(id).textContent;
  order(id, {
    path: "v1/messages/" + id,
    label: () => label,
    body: changeBody,
    line: "message-answer",
    done(m) {
      const staysTrue = m.keepsCancel || m.cancelledChild || m.lostTurn;
      const state = id === "retry" && m.run ? "running" : m.state, since = new Date(m.updated);
      answered = staysTrue ? null : { state, since, later: `It was ${past} at ${clock(since)}` };
      const byWhom = m.changedBy ? " The master " + m.changedBy + " has made the change." : "";
      text("message-answer", outcome(m) + byWhom, "");
      lookAtMessage();
    },
  });
}
