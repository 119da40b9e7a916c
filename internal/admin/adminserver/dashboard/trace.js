// The chart on the page of a message: a row for each call of a step, on one time axis. The rows of a run are grouped by
// branch, and those of another message by attempt.
"use strict";

const shortestCut = 2000; // ms; a pause below this is always drawn to scale
const ownSteps = { "(sleep)": "sleep", "(wait)": "wait" };
const endings = ["done", "failed", "given-up", "cancelled"];

// slotOf splits "ship#2.7.1" into the name, the branch [2, 7], and the number of the call.
function slotOf(step) {
  const cut = step.lastIndexOf("#"), numbers = step.slice(cut + 1).split(".");
  return { name: step.slice(0, cut), call: numbers.pop(), path: numbers };
}

// traceRows returns the rows of a run. Each has bars, and a bar without a length is an event.
function traceRows(m, end) {
  const all = new Map(), pauses = new Map(); // by step; a pause lasts until the step's next event
  const rowOf = (key, label, path = []) => all.get(key) || all.set(key, { label, path, bars: [], tries: 0 }).get(key);
  const stepRow = (step) => {
    const { name, call, path } = slotOf(step);
    return rowOf(step, (name.startsWith("(") && ownSteps[name] || name) + (call === "1" ? "" : " #" + call), path);
  };
  const endPause = (step, when) => {
    if (pauses.has(step)) pauses.get(step).to = Math.max(pauses.get(step).from, when);
    pauses.delete(step);
  };
  const pause = (row, step, from, kind, words) => {
    pauses.set(step, { kind: "wait " + kind, from, to: end, words });
    row.bars.push(pauses.get(step));
  };
  const run = rowOf("", m.workflow);
  let machine = "", last = Date.parse(m.started);
  run.bars.push({ kind: "whole " + (kinds[m.state] || ""), from: last, to: end, words: m.phase || m.state });
  for (const e of m.timeline) {
    const from = e.time ? Date.parse(e.time) : last, to = last = from + (e.tookUs || 0) / 1000;
    const bar = { kind: kinds[e.type] || "", from, to, words: e.type + (e.error ? ": " + e.error.split("\n")[0] : "") };
    if (e.type === "omitted" || endings.includes(e.type)) [...pauses.keys()].forEach((step) => endPause(step, from));
    if (e.type === "attempt") {
      if (machine && machine !== e.instance) run.bars.push({ ...bar, kind: "mark", words: "resumed on " + e.instance });
      machine = e.instance;
    } else if (e.type === "interrupted") {
      interrupt([...all.values()], Date.parse(e.time));
    } else if (!e.step) {
      if (["error", "retried", "cancelling"].includes(e.type)) run.bars.push({ ...bar, kind: "mark " + bar.kind });
    } else if (e.ignored || e.type === "reopened") {
      continue; // only the table of events has these
    } else if (e.type === "signal" && !e.step.includes("#")) {
      rowOf("signal " + e.step, "signal " + e.step).bars.push({ ...bar, kind: "mark" });
    } else if (!e.step.startsWith("(items)#")) {
      const row = stepRow(e.step);
      row.label = e.label || row.label;
      if (e.type === "child" || e.type === "recalled") {
        row.child ||= e.child;
        endPause(e.step, from);
        pause(row, e.step, from, "busy", "the child runs");
      } else if (e.type === "sleep") {
        endPause(e.step, from); // a wait can begin anew
        pause(row, e.step, from, "", e.until ? "waits until " + clock(e.until) : "waits");
      } else if (e.type === "signal") { // the end of a child
        const outcome = { kind: "wait " + (e.error ? "bad" : "good"), words: e.error || "done" };
        Object.assign(pauses.get(e.step) || {}, outcome);
        endPause(e.step, from);
      } else if (e.type === "woke") {
        if (e.signal) row.label = "wait for " + e.signal.split("#")[0];
        endPause(e.step, from);
      } else if (!row.child) {
        endPause(e.step, from);
        row.tries++;
        row.bars.push({ ...bar, works: true, words: "on " + e.instance + ", " + bar.words });
        row.unended = e.type === "in-doubt" && row.bars.at(-1);
        if (e.until) pause(row, e.step, to, "bad", "next try at " + clock(e.until));
      }
    }
  }
  return [...all.values()].filter((row) => row.bars.length);
}

// byBranch puts the rows of each branch together, below a heading. A scope stands where its first step began.
function byBranch(list, depth = 0) {
  const scopes = new Set();
  return list.flatMap((row) => {
    const scope = row.path[2 * depth];
    if (!scope) return [{ ...row, depth }];
    if (scopes.has(scope)) return [];
    scopes.add(scope);
    const inside = list.filter((r) => r.path[2 * depth] === scope), branchOf = (r) => r.path[2 * depth + 1];
    return [...new Set(inside.map(branchOf))].sort((a, b) => a - b).flatMap((n) => {
      const own = inside.filter((r) => branchOf(r) === n);
      const whole = { kind: "whole", words: "branch " + n, ...extent(own.flatMap((r) => r.bars)) };
      return [{ label: "branch " + n, heading: true, depth, bars: [whole] }, ...byBranch(own, depth + 1)];
    });
  });
}

// takeoverRow returns the row between two attempts on different masters. Its bar is the time in which nobody was master
// or the service did not work yet. If the history does not have that time, the row has only a mark.
function takeoverRow(before, attempt) {
  const began = Date.parse(attempt.time), terms = lastHistory?.terms || [];
  const i = terms.findLastIndex((term) => term.instance === attempt.instance && Date.parse(term.from) <= began);
  const within = (time) => Math.min(began, Math.max(before.to, time));

  const bar = { kind: "mark bad", from: began, to: began, words: attempt.instance + " has taken over" };
  if (terms[i - 1]?.to) {
    const [firstOutage] = terms[i].outagesMs || [];
    const startMs = firstOutage?.[0] === 0 ? firstOutage[1] : 0;
    bar.from = within(Date.parse(terms[i - 1].to));
    bar.to = within(Date.parse(terms[i].from) + startMs);
    if (bar.to > bar.from) bar.kind = "bad";
  }
  return { label: "takeover by " + attempt.instance, heading: true, depth: 0, bars: [bar] };
}

// interrupt marks the rows of the steps that had not ended when their master stopped. Their bars last until the end of
// that master's term, if it is known.
function interrupt(list, end) {
  for (const row of list.filter(({ unended }) => unended)) {
    if (end) Object.assign(row.unended, { kind: "bad", to: Math.max(end, row.unended.from), words: "interrupted" });
    Object.assign(row, { note: "interrupted", remark: end ? "" : row.remark, unended: null });
  }
}

// storyRows returns the rows of a message that is no run: each attempt, its steps whose times are known, and the
// takeovers between the attempts. now is the present time of the instance.
function storyRows(story, now) {
  const list = [];
  let attempt = null; // This is the bar of the latest attempt, which grows with its events.
  let heading = null; // This is the row of that attempt.

  for (const e of story) {
    const from = Date.parse(e.time);
    const words = e.type + (e.error ? ": " + e.error.split("\n")[0] : "");

    if (e.type === "attempt" && e.time) {
      if (attempt && attempt.instance !== e.instance) list.push(takeoverRow(attempt, e));
      attempt = { kind: "whole busy", from, to: from, instance: e.instance, number: e.attempt, words: "in progress" };
      heading = { label: `attempt ${e.attempt} on ${e.instance}`, heading: true, depth: 0, bars: [attempt] };
      list.push(heading);
    } else if (!attempt || e.attempt !== attempt.number) {
      continue; // only the table of events has these
    } else if (!e.step) { // the end of the attempt
      Object.assign(attempt, { kind: "whole " + (kinds[e.type] || ""), to: Math.max(attempt.to, from || 0), words });
      if (e.type === "interrupted") {
        Object.assign(heading, { note: "interrupted", remark: e.time ? "" : "unknown" });
        interrupt(list.slice(list.indexOf(heading)), from);
      }
    } else if (e.time) {
      const to = e.type === "in-progress" ? Math.max(from, now) : from + (e.tookUs || 0) / 1000;
      const hasNoLength = to === from && e.type !== "completed";
      const bar = { kind: (hasNoLength ? "mark " : "") + (kinds[e.type] || ""), from, to, works: true, words };
      const unended = e.type === "in-doubt" && bar;
      list.push({ label: e.label || e.step, depth: 1, bars: [bar], remark: hasNoLength ? e.type : "", unended });
      attempt.to = Math.max(attempt.to, to);
    }
  }
  return list;
}

const extent = (list) => ({ from: Math.min(...list.map((b) => b.from)), to: Math.max(...list.map((b) => b.to)) });

// timeAxis maps times to percent. It shortens long pauses, or a sleep of a day would leave no room for any step.
function timeAxis(list) {
  const times = [...new Set(list.flatMap((b) => [b.from, b.to]))].sort((a, b) => a - b);
  const parts = times.slice(1).map((to, i) => ({ from: times[i], to, width: to - times[i] }));
  const total = (some) => some.reduce((sum, p) => sum + p.width, 0);
  const idle = (p) => p.width > shortestCut && !list.some((b) => b.works && b.from < p.to && b.to > p.from);
  const busy = Math.max(1, total(parts.filter((p) => !idle(p))));
  const cuts = parts.filter((p) => idle(p) && p.width > busy);
  cuts.forEach((p) => p.width = busy / Math.max(4, cuts.length));
  const place = (t) => parts.reduce((sum, p) =>
    sum + p.width * Math.min(1, Math.max(0, (t - p.from) / (p.to - p.from))), 0) / (total(parts) || 1) * 100;
  const ticks = [times.at(-1)], apart = innerWidth < 700 ? 45 : 12; // percent between two labels
  // After a long pause, times that are drawn far apart can have the same rounded label.
  const differ = (a, b) => Math.abs(place(a) - place(b)) >= apart && span(a - times[0]) !== span(b - times[0]);
  for (const t of times) if (ticks.every((other) => differ(t, other))) ticks.push(t);
  return { place, cuts, ticks, start: times[0] };
}

function drawTrace(m) {
  const changed = Date.parse(m.updated), now = changed + m.ageMs;
  const list = m.run ? byBranch(traceRows(m, m.state === "running" ? now : changed)) : storyRows(m.story || [], now);
  at("trace").hidden = !m.run && list.length < 2;
  if (at("trace").hidden) return;

  const axis = timeAxis(list.flatMap((row) => row.bars));
  const barOf = (b) => {
    const i = make("i", b.kind || "cut");
    i.style.left = "min(" + axis.place(b.from) + "%, 100% - 4px)";
    if (b.to > b.from) i.style.width = axis.place(b.to) - axis.place(b.from) + "%";
    i.title = clock(b.from) + ", " + (b.to > b.from ? stepTime((b.to - b.from) * 1000) + ", " : "") +
      visible(b.words || "shortened");
    return i;
  };
  const scale = make("div", "scale", ...axis.ticks.map((t) => {
    const tick = make("span", "", span(t - axis.start));
    tick.style.left = axis.place(t) + "%";
    return tick;
  }));
  draw("trace-rows", make("li", "", make("span", ""), scale), ...list.map((row) => {
    const name = row.child ? messageLink(visible(row.label), row.child, "", row.child.split("/")[1]) :
      visible(row.label);
    const label = make("span", row.heading ? "quiet" : "", make("bdi", "", name)), { from, to } = extent(row.bars);
    label.style.paddingLeft = row.depth * .8 + "rem";
    label.title = visible(row.label);
    if (row.tries > 1) label.append(make("small", "bad", " " + row.tries + " tries"));
    if (row.note) label.append(make("small", "bad", " " + row.note));
    const track = make("div", "track", ...[...axis.cuts, ...row.bars].map(barOf));
    const took = row.remark || (to > from ? stepTime((to - from) * 1000) : "");
    return keyed(row.label, make("li", "", label, track, make("span", "quiet", took)));
  }));
  at("trace-cut").hidden = !axis.cuts.length;
  const omitted = m.timeline.find((e) => e.type === "omitted");
  text("trace-note", (m.run ? "Pale bars are waits. " : "") +
    (omitted ? count(omitted.size, "event") + " in the middle are left out." : ""));
}
