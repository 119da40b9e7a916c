// The view of the profile: the rate of attempts and the times of one step on one axis with who was master, and the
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
const profiledRows = () => {
  // The remainders of a workflow follow its steps.
  const byWorkflow = Map.groupBy([...profile?.steps || [], ...profile?.remainders || []], (row) => row.workflow);
  return profiled.workflow ? byWorkflow.get(profiled.workflow) || [] : [...byWorkflow.values()].flat();
};

// chosenRow returns the row whose times are drawn. Without a choice, that is the step that takes most of the time.
function chosenRow() {
  const all = profiledRows();
  const [longest] = all.filter(isStep).sort((a, b) => b.totalUs - a.totalUs);
  return all.find((row) => keyOfRow(row) === profiled.step) || longest || all[0];
}

// intervalsOf returns the figures of each interval: the counts of the workflows, and the times of one row.
function intervalsOf(row) {
  const start = Date.parse(profile.since), end = Date.parse(profile.until);
  const workflows = profiledRows().filter((r) => !r.step);

  return row.series.runs.map((_, i) => {
    const from = start + i * profile.intervalMs, to = Math.min(from + profile.intervalMs, end);
    const total = (name) => sum(workflows.map((w) => w.series[name]?.[i] ?? 0));
    return {
      from, to,
      isOpen: i === row.series.runs.length - 1,
      runs: total("runs"), failures: total("failures"), interrupted: total("interrupted"),
      duplicates: total("duplicates"),
      p50: row.series.p50Us[i], p99: row.series.p99Us[i],
      max: row.series.maxUs[i], slowest: row.series.slowestIds?.[i],
    };
  });
}

// perMinute returns the rate of a count in an interval. The last interval may have only begun, so it is taken together
// with the one before it. As in the table, no rate is projected from less than a minute.
function perMinute(intervals, i, name) {
  const counted = intervals.slice(intervals[i].isOpen ? Math.max(0, i - 1) : i, i + 1);
  const minutes = (intervals[i].to - counted[0].from) / 60000;
  return sum(counted.map((interval) => interval[name])) / Math.max(1, minutes);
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

// rateScale returns a linear scale for some rates. A scale has ticks, and gives each value a height from 0 to 1.
function rateScale(rates) {
  const top = roundUp(Math.max(0, ...rates));
  return { ticks: [0, top / 2, top], heightOf: (rate) => rate / top };
}

// These are the microseconds at which the axis of times can have a tick. They reach from 1 µs to a year.
const roundTimes = [1, 10, 100, 1e3, 1e4, 1e5, 1e6, 1e7, 6e7, 6e8, 3.6e9, 2.16e10, 1.728e11, 2.592e12, 3.1536e13];

// timeScale returns a logarithmic scale for some times, so that a step that doubles stays visible beside a spike.
function timeScale(times) {
  const timed = times.filter((us) => us);
  const first = Math.max(0, roundTimes.findLastIndex((us) => us < Math.min(...timed) && timed.length));
  const last = Math.max(first + 1, roundTimes.findIndex((us) => us >= Math.max(...timed)));
  const [bottom, top] = [roundTimes[first], roundTimes[last]];

  const ticks = roundTimes.slice(first, last + 1).filter((_, i) => last - first < 8 || i % 2 === 0);
  return { ticks, heightOf: (us) => Math.log(us / bottom) / Math.log(top / bottom) };
}

// drawScale draws the labels and the grid of a picture.
function drawScale(picture, { ticks, heightOf }, word) {
  const depthOf = (tick) => (100 - 100 * heightOf(tick)).toFixed(2);
  at(picture + "-grid").setAttribute("d", ticks.map((tick) => `M0 ${depthOf(tick)}H100`).join(""));
  draw(picture + "-scale", ...ticks.toReversed().map((tick) => {
    const label = make("span", "", word(tick));
    label.style.top = depthOf(tick) + "%";
    return label;
  }));
}

// drawPath draws the value of each interval as a level stretch of a path, in a picture that is 100 wide and high. The
// path has a hole where the value is 0. An area is closed along the bottom, and a line is not.
function drawPath(id, intervals, values, { heightOf }) {
  const isArea = at(id).classList.contains("area");
  const commands = intervals.map((interval, i) => {
    if (!values[i]) return "";
    const [left, right] = [interval.from, interval.to].map((time) => percentOf(time).toFixed(2));
    const y = Math.min(98.5, 100 - 100 * heightOf(values[i])).toFixed(2); // One failure among many stays visible.

    if (isArea) return `M${left} 100V${y}H${right}V100Z`;
    return (values[i - 1] ? `V${y}` : `M${left} ${y}`) + `H${right}`;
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
  at("profile-unknown").hidden = !marks.some((m) => m.kind === "unknown");
}

function drawPictures(row) {
  const intervals = intervalsOf(row);
  const runs = intervals.map((_, i) => perMinute(intervals, i, "runs"));
  const failures = intervals.map((interval, i) => interval.failures && perMinute(intervals, i, "failures"));
  const rates = rateScale(runs);
  drawScale("rate", rates, rateOf);
  drawPath("runs-path", intervals.slice(0, -1), runs, rates);
  drawPath("open-path", intervals.slice(-1), runs.slice(-1), rates);
  drawPath("failures-path", intervals, failures, rates);

  const { p50Us, p99Us, maxUs } = row.series, times = timeScale([...p50Us, ...p99Us, ...maxUs]);
  drawScale("time", times, (us) => stepTime(us).replace(".0 ", " "));
  drawPath("p50-path", intervals, p50Us, times);
  drawPath("p99-path", intervals, p99Us, times);
  drawPath("max-path", intervals, maxUs, times);

  drawMasters();
  draw("profile-hours", ...timeLabels(Date.parse(profile.since), Date.parse(profile.until)));
  pickTime(pickedTime);
}

// The upper picture counts all workflows that are shown, as if they were one row.
const countedRow = () => ({ workflow: profiled.workflow, step: "" });

// pointAddress returns the address of the list that a point of a picture opens, or nothing if the point is empty.
function pointAddress(picture, interval) {
  if (picture === "time") return interval.max && spikeAddress(chosenRow(), interval, interval.max, interval.slowest);
  if (interval.failures) return failedAddress(countedRow(), interval);
  return interval.runs && slowerAddress(countedRow(), interval, 0);
}

// timesFor returns the sentence about the times of a row in an interval.
const timesFor = (interval, row) => [
  `${row.step || row.workflow}: P50 ${stepTime(interval.p50)}, `,
  figureLink("P99 " + stepTime(interval.p99), percentileAddress(row, interval, interval.p99)),
  ...interval.max ? [", ", figureLink("Max " + stepTime(interval.max), pointAddress("time", interval))] : [],
  ...interval.slowest ? [" in ", slowestLink(interval.slowest, row.workflow)] : [],
  ". ",
];

// wordsFor returns the sentences about an interval, with links to its messages.
function wordsFor(interval, row) {
  const marks = profileMarks().filter((m) => m.from < interval.to && m.to > interval.from);
  const masters = marks.filter(isTerm).map((m) => m.who).join(", then ");
  const down = sum(marks.filter((m) => m.kind === "gap" || m.kind === "outage")
    .map((m) => Math.min(m.to, interval.to) - Math.max(m.from, interval.from)));

  return [
    `In ${span(interval.to - interval.from)} from ${clock(interval.from)}${interval.isOpen ? ", so far" : ""}: `,
    count(interval.runs, "attempt"),
    interval.failures && [", ", linkTo(interval.failures.toLocaleString() + " failed", pointAddress("rate", interval))],
    interruptedNote(interval.interrupted),
    interval.duplicates && `, ${interval.duplicates.toLocaleString()} skipped`,
    ". ",
    interval.p99 && timesFor(interval, row),
    masters && `The master was ${masters}. `,
    down && `The service was down for ${span(down)}.`,
  ].flat();
}

const intervalAt = (time) => time === null ? null : intervalsOf(chosenRow()).findLast(({ from }) => from <= time);

// pickTime marks and describes the interval that contains a time. null picks none.
function pickTime(time) {
  if (at("pictures").hidden) return;
  const interval = intervalAt(time);
  pickedTime = interval ? time : null;

  draw("cursor", interval && stretch(make("i", ""), interval));
  const help = "Point at a time for its figures, and click for its messages. The arrow keys and Enter do the same.";
  draw("interval", ...interval ? wordsFor(interval, chosenRow()) : [make("span", "quiet", help)]);
}

// openPicked opens the list for the picked point of a picture.
function openPicked(picture) {
  const interval = intervalAt(pickedTime), address = interval && pointAddress(picture, interval);
  if (address) location.hash = address;
}

// A finger only picks a time, because it cannot hover. It then has the links below the pictures.
for (const picture of ["rate", "time"]) {
  at(picture + "-picture").addEventListener("click", (event) => event.pointerType !== "touch" && openPicked(picture));
}

function pickPointed({ clientX }) {
  const box = at("cursor").getBoundingClientRect(), start = Date.parse(profile.since);
  pickTime(start + (clientX - box.left) / box.width * (Date.parse(profile.until) - start));
}
at("pictures").addEventListener("pointermove", pickPointed);
at("pictures").addEventListener("pointerdown", pickPointed);
at("pictures").addEventListener("keydown", ({ key, target }) => {
  const direction = { ArrowLeft: -1, ArrowRight: 1 }[key];
  if (key === "Enter" && target === at("pictures")) openPicked("time");
  if (!direction || target !== at("pictures")) return;

  const end = Date.parse(profile.until), time = pickedTime === null ? end : pickedTime + direction * profile.intervalMs;
  pickTime(Math.min(end, Math.max(Date.parse(profile.since), time)));
});

// shareCell returns the bar of a step. Its share can exceed 1, if it runs several times at once.
function shareCell(row) {
  if (!row.step || (row.maxUs === null && !row.share)) return "";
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

// countCells returns the cells of a row from Attempts to Open. The time between steps has no counts.
function countCells(row, period) {
  if (row.step && !isStep(row)) return ["", "", "", "", ""];
  const some = (n) => n ? n.toLocaleString() : "";
  const link = linkTo(some(row.failures), failedAddress(row, period));
  const failed = row.failures ? make("span", "bad", link, interruptedNote(row.interrupted)) : "";
  const rate = row.perMinute ? rateOf(row.perMinute) : "";
  return [row.runs.toLocaleString(), rate, failed, some(row.duplicates), some(row.open)];
}

// timeCells returns the cells of a row from P50 to Slowest.
function timeCells(row, period) {
  if (row.maxUs === null) return ["", "", "", ""];
  return [
    stepTime(row.p50Us),
    figureLink(stepTime(row.p99Us), percentileAddress(row, period, row.p99Us)),
    figureLink(stepTime(row.maxUs), spikeAddress(row, period, row.maxUs, row.slowestId)),
    row.slowestId ? slowestLink(row.slowestId, row.workflow) : "",
  ];
}

// The jar for Interlok appends these marks to the names of producers.
const markNotes = {
  "*": "* marks a publish of Interlok that a second delivery repeats.",
  "?": "? marks a step of Interlok that may have had an effect, and that a second delivery repeats.",
};

function drawProfileTable(chosen) {
  const steps = profiledRows().slice(0, mostProfiled), period = { from: Date.parse(profile?.since) };
  at("profile-box").hidden = !steps.length;
  rows("profile", steps.map((row) =>
    [nameCell(row, row === chosen), ...countCells(row, period), ...timeCells(row, period), shareCell(row)]));

  const marks = new Set(steps.filter((row) => row.kind === "producer").map((row) => row.step.at(-1)));
  text("profile-marks", Object.keys(markNotes).filter((mark) => marks.has(mark)).map((m) => markNotes[m]).join(" "));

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
  const resolution = chosenRow().series ? ` The pictures show each ${interval}, and the last one is not complete.` +
    " The axis of times is logarithmic." : "";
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
