// The dashboard: it polls the status, the history, the cache and the messages in flight, and follows the
// events. Whatever comes from outside is set as text, never as HTML.
"use strict";

const every = 1000; // ms between two looks
const historyEvery = 15000;
const patience = 5000; // ms for an answer
const sureAfter = 500; // ms; an earlier second click is part of a double click
const sureFor = 4000; // ms in which a second click counts
const mostEvents = 50;
const mostFlights = 20;
const smallCache = 2000; // entries; a larger cache is not searched again and again
const pausePerFlight = 0.5; // ms; each list sorts all messages in flight, so a long one is requested less often
const mostTerms = 50;
const day = 86400000;
const labelSteps = [1, 5, 15, 30, 60, 120, 300, 900, 1800, 3600, 10800, 21600, 43200].map((s) => s * 1000);

// visible escapes what would hide, or change the direction of writing. keep has the characters that stay.
const visible = (value, keep = "") => String(value).replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
  (c) => keep.includes(c) ? c : "\\u" + c.codePointAt(0).toString(16).padStart(4, "0"));
const harmless = "\n\t\u200e\u200f"; // the dates of some languages contain these marks
const at = (id) => document.getElementById(id);
const nodeOf = (part) => part instanceof Node ? part : new Text(visible(part, harmless));
// make returns an element with a text or with children.
const make = (tag, kind, ...inside) => {
  const element = document.createElement(tag);
  element.className = kind;
  element.append(...inside.map(nodeOf));
  return element;
};

// keyed names the thing that an element shows, so that a redraw never reuses the element for another thing.
const keyed = (key, element) => {
  element.dataset.key = key;
  return element;
};
const identityOf = (node) => [node.nodeName, node.dataset?.key, node.href].join(" ");

// patchChildren makes the children of parent equal to the new nodes, and changes only what differs.
function patchChildren(parent, nodes) {
  const unused = new Map();
  for (const old of parent.childNodes) {
    const identity = identityOf(old);
    if (!unused.has(identity)) unused.set(identity, []);
    unused.get(identity).push(old);
  }

  const children = nodes.map((node) => {
    const old = unused.get(identityOf(node))?.shift();
    if (old && !old.isEqualNode(node)) patch(old, node);
    return old || node;
  });

  [...unused.values()].flat().forEach((old) => old.remove());
  let next = parent.firstChild;
  for (const child of children) {
    if (child === next) next = next.nextSibling;
    else parent.insertBefore(child, next);
  }
}

// patch makes a node of the page equal to a new one.
function patch(old, node) {
  if (old instanceof Text) {
    old.data = node.data;
    return;
  }

  old.getAttributeNames().filter((name) => !node.hasAttribute(name)).forEach((name) => old.removeAttribute(name));
  for (const { name, value } of node.attributes) {
    if (name === "style") old.style.cssText = value; // The page's policy forbids setting this attribute.
    else if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  patchChildren(old, [...node.childNodes]);
}

// draw fills an element with texts and nodes. What has not changed stays in place, and so keeps the focus, the
// selection and its scroll position. A new node may be dropped for an equal old one, so it must have no listener.
function draw(id, ...parts) {
  const focused = document.activeElement;
  patchChildren(at(id), parts.filter((part) => part).map(nodeOf));
  if (focused !== document.activeElement) focused?.focus({ preventScroll: true }); // Its row has moved.
}

const text = (id, value, kind) => {
  draw(id, value);
  if (kind !== undefined) at(id).className = kind;
};

// takeTurn supersedes the earlier requests for one part of the page. It returns a function that reports whether the
// caller's request is still the last one, so that a late answer can be dropped.
const turns = {};
function takeTurn(part) {
  const turn = turns[part] = {};
  return () => turns[part] === turn;
}

// nameOf returns a name whose line may break between its words, as in charge_card, shop.charge or chargeCard.
const nameOf = (name) => make("span", "", ...visible(name, harmless).split(/(?<=[_./:@])(?=\p{L})|(?<=\p{Ll}{2})(?=\p{Lu})/u)
  .flatMap((word, i) => i ? [make("wbr", ""), word] : [word]));
const count = (n, one, many) => n.toLocaleString() + " " + (n === 1 ? one : many || one + "s");
const clock = (when) => {
  const t = new Date(when), today = t.toDateString() === new Date().toDateString();
  if (Math.abs(t - Date.now()) > 6 * day) return t.toLocaleString();
  return t.toLocaleString([], { weekday: today ? undefined : "short", hour: "2-digit", minute: "2-digit", second: "2-digit" });
};
const span = (ms) => {
  const s = Math.max(0, ms) / 1000, minutes = Math.round(s / 60), hours = Math.floor(minutes / 60);
  if (s < 1) return Math.round(s * 1000) + " ms";
  if (s < 120) return s.toFixed(s < 10 ? 1 : 0) + " s";
  if (hours < 1) return minutes + " min";
  return hours < 48 ? hours + " h" + (minutes % 60 ? " " + minutes % 60 + " min" : "") : Math.round(hours / 24) + " days";
};
const headers = () => at("token").value ? { Authorization: "Bearer " + at("token").value } : {};
const query = (fields) => new URLSearchParams(Object.entries(fields).filter(([, value]) => value)).toString();

const noAnswer = "the instance does not answer";

async function ask(path, options) {
  const response = await fetch(path, { cache: "no-store", signal: AbortSignal.timeout(patience), ...options })
    .catch((cause) => Promise.reject(new Error(noAnswer, { cause })));
  if (!response.ok) {
    const problem = await response.json().catch(() => ({}));
    const failed = new Error(problem.detail || response.statusText || "status " + response.status);
    throw Object.assign(failed, { mend: problem.mend, needsToken: response.status === 401 });
  }
  return response.json();
}

// explain returns a sentence about a failed request.
const explain = (failed) => failed.message + (failed.mend && !failed.needsToken ? "; " + failed.mend : "") +
  (failed.needsToken ? ". Enter it at the bottom of the page" : "") + ".";

// messageLink returns a link to the page of a message.
function messageLink(label, key, encoding, workflow) {
  const link = make("a", "", label);
  link.href = "#" + query({ id: key, idEncoding: encoding, workflow });
  return link;
}

// peerLink returns a link to the present page on another instance, or only the label if that instance has no dashboard.
function peerLink(label, peer) {
  if (!peer?.url) return label;
  return Object.assign(make("a", "", label), { href: peer.url + "/" + location.hash });
}

const masterLink = (label) => peerLink(label, known?.peers.find((peer) => peer.id === known.master?.id));
const joined = (parts, separator) => parts.flatMap((part, i) => i ? [separator, part] : [part]);

// rows fills a table, and hides its empty columns. A phone shows the heading beside each cell. The first cell
// identifies its row.
function rows(id, list) {
  const heads = at(id).parentNode.tHead.rows[0].cells;
  [...heads].forEach((head, i) => head.hidden = list.length > 0 && list.every((cells) => cells[i] === ""));
  draw(id, ...list.map((cells) => {
    const row = make("tr", "", ...cells.map((cell, i) => {
      const td = make("td", "", typeof cell === "string" && cell ? nameOf(cell) : cell);
      td.hidden = heads[i].hidden;
      td.dataset.head = heads[i].textContent;
      return td;
    }));
    return keyed(cells[0].hash || row.cells[0].textContent, row);
  }));
}

const facts = (pairs) => pairs.filter(([, value]) => value || value === 0)
  .flatMap(([name, value]) => [keyed(name, make("dt", "", name)), keyed(name, make("dd", "", value))]);

let downOn = ""; // The history says that the service is down on this master, which a slave's status may not know yet.
const isDown = ({ service, master }) => service?.state === "down" || !!service?.failingSince || master?.id === downOn;
const whyDown = ({ service }) => service.failingSince ? "its health check fails" :
  service.state === "down" ? service.why : "it reports that its service is down";

// serviceOf names the service by its units or its program, and its floating addresses.
function serviceOf({ service, workload }) {
  const name = service?.units?.join(", ") || workload?.command?.[0]?.split("/").pop();
  return [name, service?.addresses?.join(", ")].filter((part) => part).join(" at ");
}

let known; // the last status
function show(status) {
  const me = status.instance, master = status.master;
  const changed = !known || known.master?.id !== master?.id || known.instance.epoch !== me.epoch || isDown(known) !== isDown(status);
  known = status;
  const down = isDown(status), successor = status.service?.successor;
  const says = successor ? successor + " is taking over" : master ? (master.name || master.id.slice(0, 8)) + " is master" : "no master";
  document.title = status.cluster + ": " + says;
  text("cluster", status.cluster);
  text("service", serviceOf(status));
  text("name", me.name);
  text("role", roleOf(me));
  text("master", says + ((master || successor) && down ? ", service down" : ""), "pill " + (master && !down ? "good" : "bad"));
  text("version", "interlok-ha " + (me.version || ""));
  at("locked").hidden = !status.redacted;
  text("locked-why", at("token").value ? "The instance does not accept this token." : "Without the token, this page shows only codes and counts.");
  at("unheard").hidden = !status.warningsUnknown;
  text("unheard", status.warningsUnknown ? "The master's warnings about messages are missing here: " + status.warningsUnknown + "." : "");
  drawFindings("problems", problemsOf(status));
  drawFindings("advice", status.advice || []);
  instances(status);
  votes(status);
  details(status);
  choices(status);
  drawOrders();
  if (changed || (!master || down) && !awaitsHistory && Date.now() - drawn > 1.5 * every) lookAtHistory();
}

function stateLink(state) {
  const link = make("a", "", "list " + state);
  link.href = "#" + query({ state });
  return link;
}

// remedyOf returns one item in the list of a finding's remedies.
function remedyOf(remedy) {
  const item = make("li", "", remedy.text);
  if (remedy.risk) item.append(" ", make("span", "bad", "Risk: " + remedy.risk));
  if (remedy.command) item.append(make("p", "quiet", "Run on " + remedy.on + ":"), make("code", "", remedy.command));
  return item;
}

// findingOf returns the parts of a finding, with links to its messages.
function findingOf(finding) {
  const code = finding.code ? [make("span", "badge", finding.code), " "] : [];
  const links = (finding.links || []).map((link) =>
    link.state ? stateLink(link.state) : messageLink(visible(link.id), link.id, "", link.workflow));

  return make("div", "finding",
    make("p", "", ...code, make("b", "", finding.summary || finding.text)),
    make("p", "", finding.detail || ""),
    make("ul", "", ...(finding.remedies || []).map(remedyOf)),
    make("p", "", ...joined(links, " · ")));
}

// problemsOf returns the problems in the order in which the CLI prints them. During an outage, the problems that cause
// the outage come first. A problem's first remedies are then omitted if an earlier problem already shows them.
function problemsOf({ problems = [], causes }) {
  if (!causes) return problems;
  const shown = new Set();
  return [...new Set([...causes, ...problems.keys()])].map((i) => {
    const remedies = [...problems[i].remedies || []];
    while (shown.has(JSON.stringify(remedies[0]))) remedies.shift();
    remedies.forEach((remedy) => shown.add(JSON.stringify(remedy)));
    return { ...problems[i], remedies };
  });
}

// drawFindings lists the problems or the advice.
function drawFindings(id, findings) {
  at(id + "-box").hidden = !findings.length;
  draw(id, ...findings.map((finding) => keyed(finding.code, make("li", "", findingOf(finding)))));
}

const isWitness = (i) => i.candidate === false;
const isAway = (i) => i.role === "gone" || i.state === "silent";
const isSuccessor = (i) => !isAway(i) && i.name === known.service?.successor;
const roleOf = (i) => isSuccessor(i) ? "taking over" : i.role === "master" ? "master" : !isWitness(i) ? i.state === "silent" ? "silent" : i.role : i.unready?.some((r) => r.code === "mirror") ? "mirror" : "witness";

// readinessOf returns the sentence on the card of an instance, and its colour.
function readinessOf(i, status) {
  const role = roleOf(i), why = i.unready?.[0].text;
  if (isAway(i)) return [role === "gone" ? "left without a goodbye" : "not heard any more", "bad"];
  if (isSuccessor(i)) return ["copies the cache, and then starts the service", "busy"];

  if (role === "master") {
    const idle = i.unready?.find((r) => ["starting", "command", "health"].includes(r.code));
    if (idle) return ["does not work: " + idle.text, "bad"];
    if (i.id === status.master?.id && isDown(status)) return ["does not work: " + whyDown(status), "bad"];
    return why ? ["runs the service, but " + why, "busy"] : ["runs the service", "good"];
  }

  if (isWitness(i)) {
    const fault = i.unready?.find((r) => ["disk", "fault"].includes(r.code));
    if (fault) return [fault.text, "busy"];
    return [role === "witness" ? "votes, stores a copy" : "only keeps a copy", ""];
  }

  // No slave is in sync with a successor, even if the successor copies from it.
  const onlyWaits = (i.unready || []).every((r) => r.code === "copying");
  if (status.service?.successor && onlyWaits) return ["waits for " + status.service.successor, ""];
  if (why) return ["cannot take over: " + why, "busy"];
  if (status.votes?.heard < status.votes?.needed) return ["cannot take over: too few votes are heard", "busy"];
  if (i.state && i.state !== "slave") return [i.state, "busy"];
  return i.startFailed ? ["the service failed to start there, so a takeover may fail", "busy"] : ["ready to take over", "good"];
}

function instances(status) {
  const me = status.instance, cache = status.cache || {};
  const places = new Map((status.promotionOrder || []).map((p) => [p.id, p.position]));
  const all = [{ ...me, here: true }, ...status.peers, ...(status.missing || []).map((name) => ({ name, role: "gone" }))];
  all.sort((a, b) => a.name.localeCompare(b.name) || (a.id || "").localeCompare(b.id || ""));
  draw("instances", ...all.map((i) => {
    const role = roleOf(i), away = isAway(i);
    const [ready, kind] = readinessOf(i, status);
    const colour = away ? "silent" : isSuccessor(i) ? "busy" : kind === "bad" ? "bad" : role;
    const name = make("h3", "");
    if (i.url) {
      const link = make("a", "", i.name);
      link.href = i.url;
      link.title = "its own dashboard";
      name.append(link);
    } else name.append(i.name);
    const isInLine = kind === "good" || (i.startFailed && !i.unready);
    const place = i.role === "slave" && isInLine ? places.get(i.id) || i.position : 0;
    const card = make("li", colour, make("div", "", name, make("span", "badge " + colour, role)), make("p", kind, ready), make("dl", "", ...facts([
      ["last heard", i.here ? "this instance" : i.lastContactMs === undefined ? "" : span(i.lastContactMs) + " ago"],
      ["version", i.version],
      ["next in line", place ? "place " + place : ""],
      ["cache", !cache.copy && (cache.inSync || []).includes(i.name) ? "in sync" : ""],
      ["address", i.address],
    ])));
    return keyed(i.name, card);
  }));
}

function votes(status) {
  const v = status.votes;
  at("votes-box").hidden = !v;
  if (!v) return;
  const short = v.heard < v.needed;
  text("votes", v.heard + " of " + count(v.heard + v.missing, "vote") + " heard, " + v.needed + " needed" + (v.agreed ? "" : "; the instances have not agreed on the voters yet"), short ? "bad" : v.missing ? "busy" : "");
  const witnesses = new Set([status.instance, ...status.peers].filter(isWitness).map((i) => i.name));
  draw("voters", ...(v.voters || []).sort((a, b) => a.name.localeCompare(b.name)).map((voter) => make("li", voter.heard ? "good" : "bad",
    (voter.heard ? "✓ " : "✗ ") + (voter.name || "one that is not heard") + (witnesses.has(voter.name) ? " (witness)" : "") +
    (voter.votes > 1 ? ", " + voter.votes + " votes" : "") + (voter.heard || !voter.name ? "" : " is silent"))),
  ...(v.spares || []).map((name) => make("li", "quiet", name + " (spare)")));
}

// details are the numbers of the instance that serves this page.
function details(status) {
  const me = status.instance, set = status.settings, cache = status.cache, work = status.workload, packets = status.packets || { dropped: {} };
  const dropped = Object.entries(packets.dropped).filter(([cause, n]) => n && cause !== "own" && cause !== "duplicate").map(([cause, n]) => n + " " + cause);
  text("flying", cache?.inFlight ? cache.inFlight.toLocaleString() + " in flight" : "");
  draw("facts", ...facts([
    ["State", me.state + " since " + new Date(me.since).toLocaleString()],
    ["Epoch", me.epoch],
    ["Design", set.design + (set.timeoutMs ? ", ping " + span(set.delayMs) + ", timeout " + span(set.timeoutMs) : ", heartbeat " + span(set.delayMs) + " × " + set.retries) + (set.authenticated ? ", signed" : "")],
    ["Command", work && (work.command || []).join(" ")],
    ["", work && work.state + (work.restarts ? ", " + count(work.restarts, "restart") : "") + (work.lastExit ? "; ended last at " + clock(work.lastExit.time) + ": " + work.lastExit.result : "")],
    ["Heartbeats", packets.sent === undefined ? "" : packets.sent + " sent, " + packets.received + " received" + (dropped.length ? ", dropped: " + dropped.join(", ") : "")],
  ]));
}

// choices lists the instances to which a switchover can go.
function choices(status) {
  const names = [...new Set([...status.peers, status.instance].filter((i) => !isWitness(i)).map((i) => i.name))].sort();
  draw("to", new Option("the best one", ""), ...names.map((name) => keyed(name, new Option(visible(name), name))));
}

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

// timeline draws the chosen time, at first all that is recorded, by the clock of the instance: a bar for each term, in the lane of its
// master, with its outages on top, and one across all lanes for each second or more without a known master.
function timeline(history) {
  const before = downOn;
  downOn = known?.service?.state !== "down" && history.downOn || "";
  if (known && downOn !== before) show(known);

  const now = Date.parse(history.now), recorded = history.terms.length ? now - Date.parse(history.terms[0].from) : 0;
  const range = at("range").value * 60000 || Math.max(recorded, 1000), start = now - range, marks = [], table = [];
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
  rows("terms", table.slice(0, mostTerms));
  const shown = marks.filter((m) => m.to > start);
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
  const step = labelSteps.find((ms) => ms >= range / 4) || Math.ceil(range / 4 / day) * day;
  const format = step < 60000 ? { timeStyle: "medium" } : step >= day ? { month: "short", day: "numeric" } :
    { weekday: range > day ? "short" : undefined, hour: "2-digit", minute: "2-digit" };
  const hours = [], zone = new Date(now).getTimezoneOffset() * 60000; // labels stand at round local times
  for (let t = Math.ceil((start - zone) / step) * step + zone; t < now; t += step) {
    if (part(t) < 4 || part(t) > 92) continue;
    const hour = make("span", "", new Date(t).toLocaleString([], format));
    hour.style.left = part(t) + "%";
    hours.push(hour);
  }
  draw("hours", ...hours);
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
    timeline(await ask("v1/history", { headers: headers() }));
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

let reached = Date.now();
async function look() {
  try {
    show(await ask("v1/status", { headers: headers() }));
    reached = Date.now();
    document.body.classList.remove("stale");
    at("lost").hidden = true;
  } catch (failed) {
    document.body.classList.add("stale");
    text("master", "unknown", "pill");
    drawLost(failed);
  }
}

// drawLost says that the instance does not answer, and links to the others.
function drawLost(failed) {
  const name = known?.instance.name || "The instance";
  const why = failed.message === noAnswer ? "" : ": " + failed.message;
  const links = (known?.peers || []).filter((peer) => peer.url).map((peer) => peerLink(peer.name, peer));
  const others = links.length ? [" The other instances have their own pages: ", ...joined(links, ", "), "."] : [];

  document.title = name + " does not answer";
  draw("lost", name + " has not answered since " + clock(reached) + why + ". This page is out of date.", ...others);
  at("lost").hidden = false;
}

// what is to be done, by the codes of the API
const todo = {
  wait: "nothing: under way", repeat: "begin it anew", check: "look where it was sent, then repeat what is missing",
  finish: "it was published: do only what follows", look: "ask who put it: it is no message",
  retry: "it waits for you: retry or cancel it",
};

// isUnderWay reports whether the master works on a message. A slave gives no advice, and knows only whether the last
// attempt began on the present master.
const isUnderWay = (m, copy) => copy ? m.inFlight && copy.connected && m.instance === copy.of : m.todo === "wait";

// doubtsOf returns the steps of an entry whose outcome is unknown, without those that are simply running.
function doubtsOf(e, copy) {
  const running = isUnderWay(e, copy) && !e.orphan ? (e.open || []).map((s) => s.step) : [];
  return (e.doubt || []).filter((step) => !running.includes(step));
}

const todoOf = (m) => m.delivered && m.todo === "repeat" ? "awaits next delivery" : todo[m.todo] || m.todo || "";
const messageKey = (e) => e.key.replace(/\x1fmessage$/, "");

// flightsNote returns the sentences below the list of messages in flight, which has the given number of rows.
function flightsNote(page, listed) {
  const adviceIsElsewhere = page.copy && page.entries.length > 0;
  return [
    page.next && listed && "These are " + listed + " of them. ",
    listed < page.entries.length && "Those that the search lists above are left out. ",
    ...adviceIsElsewhere ? ["This is a copy. Only ", masterLink("the master's page"), " says what to do about a message."] : [],
  ];
}

let flights = null; // This is the last page of the entries in flight.
let foundKeys = new Set(); // The search lists these messages.

// drawFlights lists the entries in flight that the search does not.
function drawFlights(page) {
  if (!page) return;
  rows("flights", page.entries.filter((e) => !foundKeys.has(messageKey(e))).map((e) => [
    e.attempts || e.workflow ? messageLink(visible(e.key), messageKey(e), e.keyEncoding, e.workflow) : visible(e.key),
    todoOf(e), e.workflow || "",
    ((e.open || []).map((s) => s.step).join(", ") || e.step || "") + (e.attempts > 1 ? ", attempt " + e.attempts : ""),
    doubtsOf(e, page.copy).join(", "), (e.published || []).join(", "), span(e.ageMs),
  ]));
  at("flights-table").hidden = !at("flights").rows.length;
  at("flights-box").hidden = at("flights-table").hidden;
  draw("flights-note", ...flightsNote(page, at("flights").rows.length));
}

let flightsListed = 0; // when
async function lookAtFlights() {
  if (chosen() || Date.now() - flightsListed < known?.cache?.inFlight * pausePerFlight) return;
  try {
    flights = await ask("v1/in-flight?limit=" + mostFlights, { headers: headers() });
    flightsListed = Date.now();
    drawFlights(flights);
    if (flights.entries.some((e) => foundKeys.has(messageKey(e)))) await refreshFound();
  } catch (failed) {
    flights = null;
    at("flights-table").hidden = true;
    at("flights-box").hidden = !!failed.needsToken; // The search already asks for the token.
    text("flights-note", "The list is not shown: " + failed.message + ".");
  }
}

function sizeOf(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.max(0, units.findLastIndex((_, i) => bytes >= 1024 ** i));
  return (bytes / 1024 ** power).toFixed(power ? 1 : 0) + "\u00a0" + units[power];
}

const entriesOf = (c) =>
  count(c.entries, "entry", "entries") + (c.inFlight ? ", " + c.inFlight.toLocaleString() + " in flight" : "");

// limitOf says how many entries a cache keeps besides those in flight.
function limitOf(c) {
  if (!c.maxEntries) return "limited only by memory";
  if (!c.maxMessages) return "keeps up to " + count(c.maxEntries, "finished entry", "finished entries");
  return "keeps up to " + count(c.maxEntries, "plain entry", "plain entries") + " and " + count(c.maxMessages, "finished message");
}

// memoryOf returns the memory of all caches against the limit that they share.
function memoryOf({ memoryBytes = 0, maxMemoryBytes }) {
  if (!maxMemoryBytes) return "";
  const meter = Object.assign(make("meter", ""), { max: maxMemoryBytes, value: memoryBytes, ariaLabel: "Memory in use" });
  return make("span", "", meter, sizeOf(memoryBytes) + " of " + sizeOf(maxMemoryBytes) + " for all entries");
}

// lagOf says how far a copy is behind. It accepts a slave's own report, or the master's report about a slave.
function lagOf(copy) {
  if (copy.noCopy) return "keeps no copy";
  if (copy.snapshot) return make("span", "busy", "fetches all entries");
  if (known.service?.successor) return make("span", "busy", known.service.successor + " is still copying");
  if (copy.connected === false && !copy.through) return make("span", "bad", "not connected to the master");
  if (copy.connected === false) {
    const pause = copy.unchangedMs ? ", but no record has arrived for " + span(copy.unchangedMs) : "";
    return make("span", "busy", "mirrored through " + copy.through + pause);
  }

  const behind = count(copy.behind, "record") + " behind";
  return copy.inStep ? make("span", "good", "in sync, " + behind) : make("span", "busy", "out of sync, " + behind);
}

// copiesOf returns the copies of all slaves. A slave that lacks the master's list knows only its own.
function copiesOf(stats) {
  const own = stats.copy ? [{ ...stats.copy, name: stats.instance }] : [];
  if (stats.slavesUnknown) return own;

  const others = (stats.slaves || []).filter((slave) => slave.id !== known.instance.id);
  const absent = known.peers.filter(({ id }) => id !== known.master?.id && !others.some((slave) => slave.id === id));
  return [...own, ...others, ...absent.map(({ name }) => ({ name, connected: false }))];
}

// copiesNote says on a slave where the state of the other copies comes from, or why it is missing.
function copiesNote({ copy, slavesUnknown, slavesAgeMs = 0 }) {
  if (slavesUnknown) return ["The state of other copies is unknown: " + slavesUnknown + "."];
  return copy ? [masterLink("The master"), " reported the state of other copies " + span(slavesAgeMs) + " ago."] : [];
}

async function lookAtCache() {
  if (!known?.cache) return;
  try {
    const stats = await ask("v1/cache", { headers: headers() });
    draw("caches", ...facts([
      ...stats.caches.map((c) => [c.name, entriesOf(c) + " · " + sizeOf(c.bytes) + " of data · " + limitOf(c)]),
      ["Memory", memoryOf(stats)],
      ...copiesOf(stats).map((copy) => ["Copy on " + copy.name, lagOf(copy)]),
    ]));
    draw("cache-note", ...copiesNote(stats));
  } catch (failed) {
    // A visitor without the token sees only what the status says.
    const { cache, instance } = known;
    draw("caches", ...facts([
      [cache.name, entriesOf(cache)],
      ["Copy on " + instance.name, cache.copy && lagOf(cache.copy)],
      ...(cache.copy ? [] : cache.inSync).map((name) => ["Copy on " + name, make("span", "good", "in sync")]),
    ]));
    text("cache-note", "The limits are not shown: " + explain(failed));
  }
  at("cache-box").hidden = false;
}

async function follow() {
  try {
    const response = await fetch("v1/events", { headers: headers(), cache: "no-store" });
    if (!response.ok) throw new Error([401, 403].includes(response.status) ? "They need the token." : "status " + response.status);
    text("events-note", "");
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (;;) {
      const { value, done } = await reader.read();
      if (done) break;
      const lines = (rest + value).split("\n");
      rest = lines.pop();
      lines.filter((l) => l).forEach((l) => tell(JSON.parse(l)));
    }
  } catch (failed) {
    text("events-note", failed instanceof TypeError ? "No events arrive, because " + noAnswer + "." : failed.message);
  }
  setTimeout(follow, 2 * every);
}

function tell(event) {
  if (event.type !== "state") {
    at("events").prepend(make("li", "", make("time", "", clock(event.time)),
      [event.type, event.type === "master" ? event.master || "none" : event.peer, event.detail, event.epoch ? "epoch " + event.epoch : ""].filter((w) => w).join(" · ")));
    while (at("events").children.length > mostEvents) at("events").lastChild.remove();
  }
  look();
}

const labels = new Map(); // Each button of an order has a function that returns its label.
let question = null; // This order waits for its second click.
let describeOutcome = null; // This function says what has become of the last drain or resume.

// drawOrders labels the buttons, and keeps the outcome of the last order true.
function drawOrders() {
  for (const [id, label] of labels) {
    const isAsked = question?.id === id;
    text(id, isAsked ? "Really " + label().replace(/^./, (c) => c.toLowerCase()) + "?" : label(), isAsked ? "sure" : "");
  }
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
      const before = await ask("v1/status", { headers: headers() });
      const answer = await ask(path, {
        method: "POST", headers: { ...headers(), "Content-Type": "application/json" }, body: json,
        signal: AbortSignal.timeout(timeout),
      });
      await look();
      if (isLast()) done(answer, before);
    } catch (failed) {
      if (isLast()) text(line, what + ": " + explain(failed), "bad");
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
at("token").addEventListener("input", () => {
  for (const id of ["switchover", "drain", "resume"]) at(id).disabled = !at("token").value;
});

at("unlock").addEventListener("click", () => {
  at("orders-box").open = true;
  at("token").focus();
});

// The link that `interlok-ha dev` prints has the token, which must not stay in the address bar.
function takeTokenFromAddress() {
  if (!location.hash.startsWith("#token=")) return;
  at("token").value = new URLSearchParams(location.hash.slice(1)).get("token");
  at("token").dispatchEvent(new Event("input"));
  window.history.replaceState(null, "", location.pathname);
}
takeTokenFromAddress();
addEventListener("hashchange", takeTokenFromAddress); // The link does not load a page again that is already open.

// round looks again and again, but not at a page that nobody sees.
async function round(look, pause) {
  if (!document.hidden) await look();
  setTimeout(round, pause, look, pause);
}
round(look, every).then(() => round(lookAtCache, 2 * every));
round(lookAtHistory, historyEvery);
follow();
