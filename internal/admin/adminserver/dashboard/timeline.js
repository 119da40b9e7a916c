// The timeline of who was master, which the view of the cluster shows. The profile draws the same marks and labels.
"use strict";

const mostTerms = 50;
const labelSteps = [1, 5, 15, 30, 60, 120, 300, 900, 1800, 3600, 10800, 21600, 43200].map((s) => s * 1000);

// outagesOf returns a mark for each outage in a term.
function outagesOf(term, key) {
  return (term.outagesMs || []).map(([begin, end], i) => {
    // The record of an outage that goes on is up to one heartbeat old.
    const goesOn = !term.over && known && isDown(known) && term.to - term.from - end < 2 * known.settings.delayMs;
    const from = term.from + begin, to = goesOn ? term.to : term.from + end;
    const words = "The service was down on " + term.instance + " for " + span(to - from) + ", from " + clock(from) +
      (goesOn ? " until now." : " to " + clock(to) + ".");
    return { kind: "outage", key: key + " outage " + i, who: term.instance, from, to, words };
  });
}

// pausesAfter returns the marks for the time between a term and the next one: a gap where an instance has seen that
// nobody was master, and another mark for the time that none has seen.
function pausesAfter(term, key, why, now) {
  const [unseenFrom, unseenTo] = term.unseenMs?.map((ms) => term.from + ms) || [term.to, term.to];
  const end = term.to + Math.max(0, term.gapMs || 0) + unseenTo - unseenFrom;
  const pauses = [["gap", term.to, unseenFrom], ["unknown", unseenFrom, unseenTo], ["gap", unseenTo, end]];

  return pauses.map(([kind, from, to], i) => {
    const when = span(to - from) + ", from " + clock(from) + (now - to < every ? " until now" : " to " + clock(to));
    const words = kind === "gap" ?
      "Nobody was master for " + when + ". Why the term of " + term.instance + " ended: " + why + "." :
      "It is unknown who was master for " + when + ". No instance that answers has seen that time.";
    return { kind, key: key + " pause " + i, from, to, words };
  });
}

// sequelOf says what followed a term that has ended.
function sequelOf({ cause, gapMs = 0, unseenMs }) {
  if (unseenMs && gapMs >= 1000) return "nobody was master for at least " + span(gapMs);
  if (unseenMs || !cause) return "no instance saw what followed";
  return gapMs < -1000 ? "two were master for the last " + span(-gapMs) : "nobody was master for " + span(gapMs);
}

// nobodyOf returns the cell that says for how long nobody was master after a term that has ended.
function nobodyOf({ cause, gapMs = 0, unseenMs }) {
  if (unseenMs && gapMs >= 1000) return "at least " + span(gapMs);
  return unseenMs || !cause ? "?" : span(gapMs);
}

const lengthAfter = (start, marks) => marks.reduce((sum, m) => sum + Math.max(0, m.to - Math.max(m.from, start)), 0);

// marksOf returns the marks for the time from start until now: one for each term, for its outages, and for each second
// or more without a known master. It also returns their sums, and a row of the table for each term.
function marksOf(history, start) {
  const now = Date.parse(history.now), range = now - start, marks = [], table = [];
  const terms = history.terms.map((t) => ({ ...t, from: Date.parse(t.from), to: t.to ? Date.parse(t.to) : now, over: !!t.to }));
  let changes = 0, downtime = 0;
  terms.forEach((t, i) => {
    const left = terms[i + 1]?.inFlight, idle = Math.min(t.idleMs || 0, t.to - t.from);
    const ended = ["done", "failed", "removed"].filter((how) => terms[i + 1]?.[how]).map((how) => terms[i + 1][how] + " " + how).join(", ");
    const why = t.over ? (t.why || t.cause || "not known") + (left ? "; it left " + count(left, "message") + " in flight" + (ended && " (since then " + ended + ")") : "") : "";
    const words = t.instance + (t.epoch ? ", epoch " + t.epoch : "") + ": " + clock(t.from) + (t.over ? " to " + clock(t.to) : " until now") + ", " + span(t.to - t.from) +
      (idle ? ". The service did not work for " + span(idle) : "") + (t.forced ? ". It began by promote --force" : "") + (t.over ? ". Why it ended: " + why + ". Then " + sequelOf(t) : "") + ".";
    // Protocol 3.3 has no epochs, and the times of a term may still change a little.
    const key = t.id + " " + (t.epoch || terms.slice(0, i).filter(({ id }) => id === t.id).length);

    // Old terms, and those that 0.11.0 and earlier have stored, have only the sum of their outages.
    const outages = outagesOf(t, key), undated = Math.max(0, idle - lengthAfter(t.from, outages));
    marks.push({ kind: undated >= 1000 ? "term partly" : "term", key, who: t.instance, from: t.from, to: t.to, words });
    marks.push(...outages.filter((m) => m.to - m.from >= Math.min(1000, range / 200)));
    downtime += lengthAfter(start, outages) + (t.from >= start ? undated : 0);

    const pauses = pausesAfter(t, key, why, now);
    marks.push(...pauses.filter((m) => m.to - m.from >= 1000));
    downtime += lengthAfter(start, pauses.filter((m) => m.kind === "gap"));
    if (i && t.from > start) changes++;
    table.unshift([t.instance, clock(t.from), span(t.to - t.from), idle ? span(idle) : "", t.over ? nobodyOf(t) : "", why]);
  });
  return { terms, shown: marks.filter((m) => m.to > start), changes, downtime, table };
}

// timeLabels returns the labels of an axis from start to end. They stand at round local times.
function timeLabels(start, end) {
  const range = end - start, most = innerWidth < 700 ? 3 : 6;
  const step = labelSteps.find((ms) => ms >= range / most) || Math.ceil(range / most / day) * day;
  const zone = new Date(end).getTimezoneOffset() * 60000;

  const labels = [];
  for (let t = Math.ceil((start - zone) / step) * step + zone; t < end; t += step) {
    const percent = (t - start) / range * 100;
    const [date, time] = clock(t).split(" ");
    const isDate = step >= day || time === "00:00:00";
    const label = make("span", "", isDate ? date : step < 60000 ? time : time.slice(0, 5));
    label.style.left = percent + "%";
    if (percent >= 4 && percent <= 92) labels.push(label);
  }
  return labels;
}

let lastHistory = null;

// timeline draws the chosen time, at first all that is recorded, by the clock of the instance. A term and its outages
// are in the lane of their master, and a time without a known master lies across all lanes.
function timeline(history) {
  lastHistory = history;
  const before = downOn;
  downOn = known?.service?.state !== "down" && history.downOn || "";
  if (known && downOn !== before) show(known);

  const now = Date.parse(history.now), recorded = history.terms.length ? now - Date.parse(history.terms[0].from) : 0;
  const range = at("range").value * 60000 || Math.max(recorded, 1000), start = now - range;
  const { terms, shown, changes, downtime, table } = marksOf(history, start);
  rows("terms", table.slice(0, mostTerms));

  const hasUndated = shown.some((m) => m.kind === "term partly");
  at("legend-partly").hidden = !hasUndated;
  const unknown = lengthAfter(start, shown.filter((m) => m.kind === "unknown"));
  at("legend-unknown").hidden = !unknown;
  // Those without a term have a lane too. In the 3.3 design an instance has another name in the history.
  const candidates = known ? [known.instance, ...known.peers].filter((i) => !isWitness(i) && !terms.some((t) => t.id === i.id && t.to > start)).map((i) => i.name) : [];
  const lanes = [...new Set([...shown.filter((m) => m.who).map((m) => m.who), ...candidates])].sort();
  draw("lanes", ...lanes.map((name) => make("li", "", name)));
  const part = (t) => (Math.max(t, start) - start) / range * 100;
  const chart = at("chart");
  draw("chart", ...lanes.map((_, i) => {
    const lane = make("div", "lane");
    lane.style.top = i * 1.75 + "rem";
    return lane;
  }), ...shown.map((m) => {
    const b = make("button", m.kind);
    b.type = "button";
    b.tabIndex = -1;
    b.ariaLabel = b.dataset.words = m.words;
    b.dataset.key = m.key;
    b.style.left = "min(" + part(m.from) + "%, 100% - 4px)";
    b.style.width = part(m.to) - part(m.from) + "%";
    if (m.who) b.style.top = lanes.indexOf(m.who) * 1.75 + "rem";
    return b;
  }));
  // The service is observed once per heartbeat, so a short stop and start may be missing from the sum.
  const howLong = downtime < 1000 && !hasUndated ? "briefly" : (hasUndated ? "for at least " : "for about ") + span(downtime);
  const quiet = (changes ? count(changes, "change") + " of master" : "No change of master") + "." +
    (downtime ? " The service was down " + howLong + "." : "") +
    (unknown ? " Nothing is known about " + span(unknown) + "." : "") +
    (terms.length && terms[0].from >= start ? " The record begins at " + clock(terms[0].from) + "." : "");
  chart.dataset.quiet = terms.length ? quiet : "No master is on record yet.";
  pick(bars().find((b) => b.dataset.key === chart.dataset.picked));
  draw("hours", ...timeLabels(start, now));
}

const bars = () => [...at("chart").querySelectorAll("button")];

// pick shows what is known of a bar. One of them is in the order of the Tab key, and the arrow keys
// go on from there.
function pick(bar) {
  const all = bars(), chart = at("chart");
  all.forEach((b) => b.classList.toggle("picked", b === bar));
  all.forEach((b) => b.tabIndex = b === (bar || all[all.length - 1]) ? 0 : -1);
  chart.dataset.picked = bar ? bar.dataset.key : "";
  text("moment", bar ? bar.dataset.words : chart.dataset.quiet, bar ? "" : "quiet");
}

// nearest is the bar that a finger or a mouse means: a narrow one has 10 pixels around it.
function nearest(event) {
  const score = (b) => {
    const r = b.getBoundingClientRect(), aside = Math.max(r.left - event.clientX, event.clientX - r.right, 0);
    return (aside <= 10 ? r.width : 100000 + aside) + (event.clientY < r.top || event.clientY > r.bottom ? 10000 : 0);
  };
  return bars().sort((a, b) => score(a) - score(b))[0];
}
at("chart").addEventListener("pointermove", (event) => event.pointerType === "mouse" && pick(nearest(event)));
at("chart").addEventListener("pointerleave", (event) => event.pointerType === "mouse" && pick());
at("chart").addEventListener("click", (event) => event.detail && pick(nearest(event))); // 0: by a key
at("chart").addEventListener("focusin", (event) => event.target.matches(":focus-visible") && pick(event.target));
at("chart").addEventListener("keydown", (event) => {
  const all = bars(), to = all.indexOf(document.activeElement) + ({ ArrowLeft: -1, ArrowRight: 1 }[event.key] || 0);
  if (event.key.startsWith("Arrow") && all[to]) all[to].focus();
});

// noteTimeline sets the sentence that is shown below the timeline while none of its bars is selected.
function noteTimeline(words) {
  at("chart").dataset.quiet = words;
  pick();
}

let drawn = 0; // when
let awaitsHistory = false; // Further requests would burden the slow link over which a successor copies.
async function lookAtHistory() {
  awaitsHistory = true;
  drawn = Date.now();
  try {
    timeline(await ask("v1/history"));
  } catch (failed) {
    noteTimeline("The timeline could not be loaded: " + explain(failed));
  }
  awaitsHistory = false;
}

const loading = "Loading the timeline …";
noteTimeline(loading);
at("range").addEventListener("change", () => {
  noteTimeline(loading);
  lookAtHistory();
});
