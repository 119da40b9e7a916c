// The buttons that give an order at their second click.
"use strict";

const sureAfter = 500; // ms; an earlier second click is part of a double click
const sureFor = 4000; // ms in which a second click counts

const labels = new Map(); // Each button of an order has a function that returns its label.
let question = null; // This order waits for its second click.
let describeOutcome = null; // This function says what has become of the last drain or resume.

// drawOrders labels the buttons, and keeps the outcome of the last order true.
function drawOrders() {
  for (const [id, label] of labels) {
    const isAsked = question?.id === id;
    text(id, isAsked ? "Really " + label().replace(/^./, (c) => c.toLowerCase()) + "?" : label(), isAsked ? "sure" : "");
  }
  for (const id of ["switchover", "drain", "resume"]) at(id).disabled = !token();
  if (describeOutcome) text("answer", ...describeOutcome(known));
}

function setQuestion(next) {
  clearTimeout(question?.timer);
  question = next && { ...next, timer: setTimeout(setQuestion, sureFor, null) };
  drawOrders();
}

// confirms reports whether a click answers the question about this very target. Otherwise it puts that question.
function confirms(click, id, target) {
  if (question?.id !== id || question.target !== target) {
    setQuestion({ id, target, since: click.timeStamp });
    return false;
  }

  const isDoubleClick = click.detail > 1 || click.timeStamp - question.since < sureAfter;
  if (!isDoubleClick) setQuestion(null);
  return !isDoubleClick;
}

// drawRefusal says why an order has failed, with the command that the operator can run instead.
function drawRefusal(line, what, failed) {
  at(line).className = "finding";
  const remedy = failed.remedy && make("ul", "", remedyOf(failed.remedy));
  draw(line, make("p", "bad", what + ": " + explain(failed)), remedy);
}

// order makes a button send an order at the second click. The element with the id line shows the progress or the
// error. The function done receives the answer, and the status from before the order.
function order(id, { path, label, body = () => ({}), line = "answer", timeout = 60000, done }) {
  labels.set(id, label);
  at(id).addEventListener("keydown", (event) => event.repeat && event.key === "Enter" && event.preventDefault());
  at(id).addEventListener("click", async (click) => {
    const what = label(), json = JSON.stringify(body());
    if (!confirms(click, id, what + json)) return;

    const isLast = takeTurn(line);
    if (line === "answer") describeOutcome = null;
    text(line, what + " …", "");
    try {
      const before = await ask("v1/status");
      const answer = await ask(path, { body: json, timeout });
      await look();
      if (isLast()) done(answer, before);
    } catch (failed) {
      if (isLast()) drawRefusal(line, what, failed);
    }
    drawOrders();
  });
}

// A handover lets the work end in its own time, and the service gets ten minutes for its start.
const handoverTimeout = 15 * 60000;

const ownName = () => known?.instance.name || "this instance";
const isDrained = ({ instance }) => instance.state === "drained" || !!instance.unready?.some((r) => r.code === "drained");

order("switchover", {
  path: "v1/switchover",
  label: () => "Switchover" + (at("to").value && " to " + at("to").value),
  body: () => at("to").value ? { to: at("to").value } : {},
  timeout: handoverTimeout,
  done({ master }, before) {
    const hasMoved = master !== before.master?.name;
    text("answer", hasMoved ? "Handed over to " + master + "." : master + " was master already.", "");
  },
});
order("drain", {
  path: "v1/drain",
  label: () => "Drain " + ownName(),
  timeout: handoverTimeout,
  done() {
    describeOutcome = (status) => [isDrained(status) ? ownName() + " is drained, and stays out until Resume." : "", ""];
  },
});
order("resume", {
  path: "v1/resume",
  label: () => "Resume " + ownName(),
  done(_, before) {
    const words = ownName() + (isDrained(before) ? " is resumed." : " was not drained.");
    describeOutcome = (status) => [isDrained(status) ? "" : words, ""];
  },
});
at("to").addEventListener("change", () => setQuestion(null));
at("orders").addEventListener("submit", (event) => event.preventDefault());
