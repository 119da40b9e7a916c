// The view of the profile: the rate of messages and the times of one step on one axis with who was master, and the
// table of all steps. Its choices are in the address.
"use strict";

const mostProfiled = 100; // rows
const defaultSince = "3h"; // For this time the profile has each minute.

let profile = null; // This is the last answer.
let profiled = {}; // These are the fields of the address: since, workflow and step.
let nextProfile = 0; // when
let pickedTime = null; // The sentence below the pictures describes the interval that contains this time.

const keyOfRow = (row) => [row.workflow, row.kind, row.step].join("/");
const rateOf = (n) => n.toLocaleString([], n < 100 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 });
const sum = (numbers) => numbers.reduce((total, n) => total + n, 0);

// profiledRows returns the rows of the chosen workflow, or of all.
const profiledRows = () => (profile?.steps || []).filter((r) => !profiled.workflow || r.workflow === profiled.workflow);

// chosenRow returns the row whose times are drawn. Without a choice, that is the step that takes most of the time.
function chosenRow() {
  const all = profiledRows();
  return all.find((row) => keyOfRow(row) === profiled.step) || all.find((row) => row.step) || all[0];
}

// intervalsOf returns the figures of each interval: the counts of the workflows, and the times of one row.
function intervalsOf(row) {
  const start = Date.parse(profile.since), end = Date.parse(profile.until);
  const workflows = profiledRows().filter((r) => !r.step);

  return row.series.runs.map((_, i) => {
    const from = start + i * profile.intervalMs, to = Math.min(from + profile.intervalMs, end);
    const total = (name) => sum(workflows.map((w) => w.series[name][i]));
    return {
      from, to,
      minutes: Math.max(1, (to - from) / 60000), // As in the table, no rate is projected from less than a minute.
      isOpen: i === row.series.runs.length - 1,
      runs: total("runs"), failures: total("failures"), duplicates: total("duplicates"),
      p50: row.series.p50Us[i], p99: row.series.p99Us[i],
    };
  });
}

// percentOf returns the place of a time on the axis.
function percentOf(time) {
  const start = Date.parse(profile.since), range = Math.max(1, Date.parse(profile.until) - start);
  return Math.min(100, Math.max(0, (time - start) / range * 100));
}

// stretch places an element on the axis.
function stretch(element, { from, to }) {
  element.style.left = percentOf(from) + "%";
  element.style.width = percentOf(to) - percentOf(from) + "%";
  return element;
}

// roundUp returns a round number that is at least as great as a value, and whose half is round too.
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value || 1));
  return [1, 2, 3, 4, 6, 8, 10].map((n) => n * power).find((n) => n >= value);
}

// drawScale labels the height of a picture, and returns the value at its top.
function drawScale(id, values, word) {
  const top = roundUp(Math.max(0, ...values));
  draw(id, ...[word(top), word(top / 2), "0"].map((label) => make("span", "", label)));
  return top;
}

// drawPath draws a value of each interval as a level stretch of a path, in a picture that is 100 wide and high. The
// path has a hole where the value is 0. An area is closed along the bottom, and a line is not.
function drawPath(id, intervals, valueOf, top) {
  const isArea = at(id).classList.contains("area");
  const commands = intervals.map((interval, i) => {
    if (!valueOf(interval)) return "";
    const [left, right] = [interval.from, interval.to].map((time) => percentOf(time).toFixed(2));
    const y = Math.min(98.5, 100 - valueOf(interval) / top * 100).toFixed(2); // One failure among many stays visible.

    if (isArea) return `M${left} 100V${y}H${right}V100Z`;
    const continues = i > 0 && valueOf(intervals[i - 1]);
    return (continues ? `V${y}` : `M${left} ${y}`) + `H${right}`;
  });
  at(id).setAttribute("d", commands.join(""));
}

const profileMarks = () => marksOf({ terms: profile.terms || [], now: profile.until }, Date.parse(profile.since)).shown;
const isTerm = (mark) => mark.kind.startsWith("term");

// drawMasters draws a bar for each term. Its beginning, and each time without a service, cross all pictures.
function drawMasters() {
  const marks = profileMarks(), terms = marks.filter(isTerm);
  const names = [...new Set(terms.map((m) => m.who))].sort();
  draw("masters", ...terms.map((m) => {
    const bar = stretch(make("span", "colour-" + names.indexOf(m.who) % 3, m.who), m);
    return keyed(m.key, Object.assign(bar, { title: m.words }));
  }));

  const takeovers = terms.filter((m) => percentOf(m.from) > 0).map((m) => ({ ...m, kind: "takeover", to: m.from }));
  const crossing = [...marks.filter((m) => !isTerm(m)), ...takeovers];
  draw("crossings", ...crossing.map((m) => stretch(make("i", m.kind), m)));
}

function drawPictures(row) {
  const intervals = intervalsOf(row);
  const perMinute = (name) => (interval) => interval[name] / interval.minutes;
  const topRate = drawScale("rate-scale", intervals.map(perMinute("runs")), rateOf);
  drawPath("runs-path", intervals.slice(0, -1), perMinute("runs"), topRate);
  drawPath("open-path", intervals.slice(-1), perMinute("runs"), topRate);
  drawPath("failures-path", intervals, perMinute("failures"), topRate);

  const topTime = drawScale("time-scale", intervals.map(({ p99 }) => p99), stepTime);
  drawPath("p50-path", intervals, ({ p50 }) => p50, topTime);
  drawPath("p99-path", intervals, ({ p99 }) => p99, topTime);

  drawMasters();
  draw("profile-hours", ...timeLabels(Date.parse(profile.since), Date.parse(profile.until)));
  pickTime(pickedTime);
}

// wordsFor returns the sentences about an interval.
function wordsFor(interval, row) {
  const marks = profileMarks().filter((m) => m.from < interval.to && m.to > interval.from);
  const masters = marks.filter(isTerm).map((m) => m.who).join(", then ");
  const down = sum(marks.filter((m) => m.kind === "gap" || m.kind === "outage")
    .map((m) => Math.min(m.to, interval.to) - Math.max(m.from, interval.from)));

  return [
    `In ${span(interval.to - interval.from)} from ${clock(interval.from)}${interval.isOpen ? ", so far" : ""}:`,
    count(interval.runs, "message") + ", " + count(interval.failures, "failure") +
      (interval.duplicates ? ", " + count(interval.duplicates, "skipped duplicate") : "") + ".",
    interval.p99 && `${row.step || row.workflow}: P50 ${stepTime(interval.p50)}, P99 ${stepTime(interval.p99)}.`,
    masters && `The master was ${masters}.`,
    down && `The service was down for ${span(down)}.`,
  ].filter((sentence) => sentence).join(" ");
}

// pickTime marks and describes the interval that contains a time. null picks none.
function pickTime(time) {
  if (at("pictures").hidden) return;
  const row = chosenRow();
  const interval = time === null ? null : intervalsOf(row).findLast(({ from }) => from <= time);
  pickedTime = interval ? time : null;

  draw("cursor", interval && stretch(make("i", ""), interval));
  if (interval) text("interval", wordsFor(interval, row), "");
  else text("interval", "Point at a time for its figures, or use the arrow keys.", "quiet");
}

function pickPointed({ clientX }) {
  const box = at("cursor").getBoundingClientRect(), start = Date.parse(profile.since);
  pickTime(start + (clientX - box.left) / box.width * (Date.parse(profile.until) - start));
}
at("pictures").addEventListener("pointermove", pickPointed);
at("pictures").addEventListener("pointerdown", pickPointed);
at("pictures").addEventListener("pointerleave", (event) => event.pointerType === "mouse" && pickTime(null));
at("pictures").addEventListener("keydown", ({ key, target }) => {
  const direction = { ArrowLeft: -1, ArrowRight: 1 }[key];
  if (!direction || target !== at("pictures")) return;

  const end = Date.parse(profile.until), time = pickedTime === null ? end : pickedTime + direction * profile.intervalMs;
  pickTime(Math.min(end, Math.max(Date.parse(profile.since), time)));
});

// shareCell returns the bar of a step. Its share can exceed 1, if it runs several times at once.
function shareCell(row) {
  if (row.maxUs === null || !row.step) return "";
  const bar = make("i", "");
  bar.style.width = Math.min(row.share, 1) * 100 + "%";
  return make("div", "share", make("span", "", Math.round(row.share * 100) + " %"), make("span", "track", bar));
}

// nameCell returns the name of a row, as a link that draws its times.
function nameCell(row, isChosen) {
  const address = addressOf("profile", { ...profiled, step: keyOfRow(row) });
  const link = linkTo(nameOf(visible(row.step || row.workflow)), address);
  link.ariaCurrent = isChosen ? "true" : null;
  return make(row.step ? "div" : "b", row.step ? "inner" : "", link);
}

function drawProfileTable(chosen) {
  const steps = profiledRows().slice(0, mostProfiled), some = (n) => n ? n.toLocaleString() : "";
  at("profile-box").hidden = !steps.length;
  rows("profile", steps.map((row) => [
    nameCell(row, row === chosen), row.runs.toLocaleString(), row.perMinute ? rateOf(row.perMinute) : "",
    row.failures ? make("span", "bad", some(row.failures)) : "", some(row.duplicates), some(row.open),
    stepTime(row.p50Us), stepTime(row.p99Us), stepTime(row.maxUs), shareCell(row),
  ]));

  const more = profiledRows().length - steps.length;
  text("profile-more", more ? "interlok-ha profile shows " + count(more, "more row") + "." : "");
}

// drawChoices fills the lists of workflows and steps.
function drawChoices(chosen) {
  const option = (label, value) => keyed(value, new Option(visible(label), value));
  const names = new Set([...(profile?.steps || []).map((row) => row.workflow), profiled.workflow].filter((n) => n));
  draw("profile-workflow", option("all workflows", ""), ...[...names].sort().map((name) => option(name, name)));
  at("profile-workflow").value = profiled.workflow || "";

  const labelOf = (row) => row.workflow + (row.step ? ": " + row.step : " as a whole");
  draw("profile-step", ...profiledRows().map((row) => option(labelOf(row), keyOfRow(row))));
  at("profile-step").value = chosen ? keyOfRow(chosen) : "";
}

function drawProfile() {
  const row = chosenRow();
  at("pictures").hidden = at("interval").hidden = !row?.series;
  drawChoices(row);
  drawProfileTable(row);
  if (row?.series) drawPictures(row);
}

// profileNote returns the sentence below the pictures.
function profileNote() {
  if (!profiledRows().length) return "No workflow has run in this time.";
  const interval = profile.intervalMs > 60000 ? "hour" : "minute";
  const resolution = chosenRow().series ? ` The pictures show each ${interval}, and the last one is not complete.` : "";
  return `The figures begin at ${clock(profile.since)}.` + resolution;
}

async function lookAtProfile() {
  if (Date.now() < nextProfile) return;
  const isLast = takeTurn("profile"), began = Date.now();
  try {
    const answer = await ask("v1/profile?" + query({ since: at("profile-since").value }), { timeout: 6 * patience });
    if (!isLast()) return;
    profile = answer;
    nextProfile = dueAgain(began);
    text("profile-note", profileNote());
  } catch (failed) {
    if (!isLast()) return;
    profile = null;
    text("profile-note", "The figures are not shown: " + explain(failed));
  }
  drawProfile();
}

// enterProfile takes the choices from the fields of the address.
function enterProfile({ since, workflow, step }) {
  const isAnotherStep = step && step !== profiled.step;
  profiled = { since, workflow, step };
  at("profile-tab").href = addressOf("profile", profiled);
  choose("profile-since", since || defaultSince);
  nextProfile = 0;

  drawProfile();
  if (isAnotherStep) at("pictures").scrollIntoView({ block: "nearest" });
}

for (const name of ["since", "workflow", "step"]) {
  at("profile-" + name).addEventListener("change", ({ target }) => {
    location.hash = addressOf("profile", { ...profiled, [name]: target.value });
  });
}
