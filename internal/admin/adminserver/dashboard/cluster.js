// The view of the cluster, and the head of all views. Both come from the status, the members, the cache and the events.
"use strict";

const mostEvents = 50;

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
  at("orders-box").hidden = at("message-controls").hidden = !!status.readOnly;
  at("problems-locked").hidden = !status.redacted;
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

const stateLink = (state) => linkTo("list " + state, addressOf("messages", { state }));

// remedyOf returns one item in the list of a finding's remedies.
function remedyOf(remedy) {
  const item = make("li", "", inOwnZone(remedy.text));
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
    make("p", "", ...code, make("b", "", inOwnZone(finding.summary || finding.text))),
    make("p", "", inOwnZone(finding.detail || "")),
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
const isAway = (i) => i.role === "gone" || i.role === "stopped" || i.state === "silent";
const isSuccessor = (i) => !isAway(i) && i.name === known.service?.successor;
const roleOf = (i) => isSuccessor(i) ? "taking over" : i.role === "master" ? "master" : !isWitness(i) ? i.state === "silent" ? "silent" : i.role : i.unready?.some((r) => r.code === "mirror") ? "mirror" : "witness";

// readinessOf returns the sentence on the card of an instance, and its colour.
function readinessOf(i, status) {
  const role = roleOf(i), why = i.unready?.[0].text;
  if (role === "stopped") return ["was stopped, or is out of reach", "bad"];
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

// members has the instances that belong to the cluster, by name. Only a cluster with a quorum stores them. In another
// one, they are the peers that this page has seen.
let members = new Map();

async function lookAtMembers() {
  if (!known?.votes) return;
  try {
    const answer = await ask("v1/members");
    members = new Map(answer.members.map((member) => [member.name, member]));
    instances(known);
  } catch {
    // The head of the page says that the instance does not answer.
  }
}

// allInstances returns the instances in the status, and the members that it leaves out because they have stopped.
function allInstances(status) {
  if (!status.votes) status.peers.forEach(({ name, address }) => members.set(name, { name, address }));

  const gone = (status.missing || []).map((name) => ({ name, role: "gone" }));
  const listed = [{ ...status.instance, here: true }, ...status.peers, ...gone];
  const stopped = [...members.values()].filter(({ name }) => !listed.some((i) => i.name === name));
  return [...listed, ...stopped.map(({ name, address, version }) => ({ name, address, version, role: "stopped" }))];
}

function instances(status) {
  const cache = status.cache || {};
  const places = new Map((status.promotionOrder || []).map((p) => [p.id, p.position]));
  const all = allInstances(status);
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
    ["State", me.state + " since " + clock(me.since)],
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

let reached = Date.now();
async function look() {
  const sent = token();
  try {
    const status = await ask("v1/status");
    if (sent !== token()) return; // The answer says nothing about the present token.
    show(status);
    drawToken(status);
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
  if (known.readOnly) return drawCacheOfStatus("A token that only reads does not show the limits or the other copies.");
  try {
    const stats = await ask("v1/cache");
    draw("caches", ...facts([
      ...stats.caches.map((c) => [c.name, entriesOf(c) + " · " + sizeOf(c.bytes) + " of data · " + limitOf(c)]),
      ["Memory", memoryOf(stats)],
      ...copiesOf(stats).map((copy) => ["Copy on " + copy.name, lagOf(copy)]),
    ]));
    draw("cache-note", ...copiesNote(stats));
    at("cache-box").hidden = false;
  } catch (failed) {
    drawCacheOfStatus("The limits are not shown: " + explain(failed));
  }
}

// drawCacheOfStatus shows what the status says about the cache, for a visitor without the API token.
function drawCacheOfStatus(note) {
  const { cache, instance } = known;
  draw("caches", ...facts([
    [cache.name, entriesOf(cache)],
    ["Copy on " + instance.name, cache.copy && lagOf(cache.copy)],
    ...(cache.copy ? [] : cache.inSync).map((name) => ["Copy on " + name, make("span", "good", "in sync")]),
  ]));
  text("cache-note", note);
  at("cache-box").hidden = false;
}

let following = null; // This controller ends the stream of events.
let hasNoToken = false; // The instance accepts no token at all.

// follow lists the events, in place of an earlier call. Its stream would outlast a change of the token.
async function follow() {
  following?.abort();
  following = new AbortController();
  const { signal } = following;
  try {
    const response = await fetch("v1/events", { headers: headers(), cache: "no-store", signal });
    hasNoToken = response.status === 403;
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
    if (signal.aborted) return;
    text("events-note", failed instanceof TypeError ? "No events arrive, because " + noAnswer + "." : failed.message);
  }
  setTimeout(() => signal.aborted || follow(), 2 * every);
}

function tell(event) {
  if (event.type !== "state") {
    at("events").prepend(make("li", "", make("time", "", clock(event.time)),
      [event.type, event.type === "master" ? event.master || "none" : event.peer, event.detail, event.epoch ? "epoch " + event.epoch : ""].filter((w) => w).join(" · ")));
    while (at("events").children.length > mostEvents) at("events").lastChild.remove();
  }
  look();
}
