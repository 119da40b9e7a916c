// The helpers of all views: they draw the page, word times and numbers, and call the API. Whatever comes from outside
// is set as text, never as HTML.
"use strict";

const every = 1000; // ms between two looks
const patience = 5000; // ms for an answer
const day = 86400000;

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
  const row = [...at(id).children].findIndex((child) => child.contains(focused));
  patchChildren(at(id), parts.filter((part) => part).map(nodeOf));

  if (focused === document.activeElement) return;
  const successor = focused.isConnected ? focused : focusNear(at(id), row); // Its row has moved, or is gone.
  successor?.focus({ preventScroll: true });
}

// focusNear returns what gets the focus after a row has left a list: the row that has taken its place, the last one, or
// else the section.
function focusNear(list, row) {
  const link = (list.children[row] || list.lastElementChild)?.querySelector("a");
  const section = list.closest("section");
  if (!link) section?.setAttribute("tabindex", -1);
  return link || section;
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

// clock returns a time in the one format of the dashboard, such as 2030-01-31 23:59:59, in the browser's zone.
function clock(when) {
  const t = new Date(when);
  const local = new Date(t - t.getTimezoneOffset() * 60000);
  return local.toISOString().replace("T", " ").replace(/\.\d+Z$/, "");
}

// inOwnZone writes the times of RFC 3339 in a sentence of the instance as clock does. A name in quotes stays as it is,
// because the id of a scheduled run is such a time too.
const inOwnZone = (sentence) => sentence.replace(/"(?:[^"\\]|\\.)*"| (\d{4}-\d\d-\d\dT[\d:]{8}(?:Z|[+-]\d\d:\d\d))/g,
  (match, time) => Date.parse(time) ? " " + clock(time) : match);

const span = (ms) => {
  const s = Math.max(0, ms) / 1000, minutes = Math.round(s / 60), hours = Math.floor(minutes / 60);
  if (s < 1) return Math.round(s * 1000) + " ms";
  if (s < 120) return s.toFixed(s < 10 ? 1 : 0) + " s";
  if (hours < 1) return minutes + " min";
  return hours < 48 ? hours + " h" + (minutes % 60 ? " " + minutes % 60 + " min" : "") : Math.round(hours / 24) + " days";
};

// stepTime is like span for microseconds. Its minutes have seconds, so that a filter with that text finds the step.
function stepTime(us) {
  if (us === null) return "";
  if (us < 1000) return Math.round(us) + " µs";
  if (us < 9950) return (us / 1000).toFixed(1) + " ms";

  const seconds = Math.floor(us / 1e6);
  if (seconds < 120 || seconds >= 3600) return span(us / 1000);
  return Math.floor(seconds / 60) + " min" + (seconds % 60 ? ` ${seconds % 60} s` : "");
}

const microsecondsIn = { us: 1, µs: 1, ms: 1e3, s: 1e6, m: 6e7, min: 6e7, h: 3.6e9, d: 8.64e10 };

// parseDuration returns the microseconds of a text such as 250ms or 1m30s, or NaN if the text is no duration.
function parseDuration(duration) {
  const parts = duration.replace(/\s/g, "").split(/(?<=\p{L})(?=\d)/u);
  return parts.reduce((us, part) => {
    const [, number, unit] = part.match(/^([\d.]+)(\p{L}+)$/u) || [];
    return us + Math.round(number * microsecondsIn[unit]);
  }, 0);
}

// durationText returns a text for parseDuration. It rounds down to three digits.
function durationText(us) {
  const unit = us < 1e3 ? "us" : us < 1e6 ? "ms" : "s";
  const precision = 10 ** Math.max(0, String(Math.floor(us)).length - 3);
  return Math.floor(us / precision) * precision / microsecondsIn[unit] + unit;
}

// token returns what the user has entered, without the blanks and invisible characters that a paste may bring along.
const token = () => at("token").value.replace(/[\s\p{Cf}]/gu, "");

// headers returns the headers of a request. A browser refuses to send most characters outside ASCII. No token has such
// a character, so it is escaped, and the instance then refuses the token.
function headers() {
  const sendable = token().toWellFormed().replace(/[^!-~]+/g, encodeURIComponent);
  return sendable ? { Authorization: "Bearer " + sendable } : {};
}

const query = (fields) => new URLSearchParams(Object.entries(fields).filter(([, value]) => value)).toString();

const noAnswer = "the instance does not answer";

// ask calls the API with the token, and returns the answer.
async function ask(path, { timeout = patience, body } = {}) {
  const request = { cache: "no-store", signal: AbortSignal.timeout(timeout), headers: headers() };
  if (body) {
    request.method = "POST";
    request.headers["Content-Type"] = "application/json";
    request.body = body;
  }

  const response = await fetch(path, request).catch((cause) => Promise.reject(new Error(noAnswer, { cause })));
  if (!response.ok) {
    const { detail, mend, remedy } = await response.json().catch(() => ({}));
    const failed = new Error(detail || response.statusText || "status " + response.status);
    throw Object.assign(failed, { mend, remedy, needsToken: response.status === 401 });
  }
  return response.json();
}

// dueAgain returns when a request may be repeated that has begun at the given time, and has just ended. One that reads
// the whole cache so takes only a small share of the instance's time.
const dueAgain = (began) => Date.now() + 20 * (Date.now() - began);

// explain returns a sentence about a failed request. It leaves out the advice for the command line if the error has a
// remedy, which the caller shows.
function explain(failed) {
  if (failed.needsToken) return failed.message + ". Enter it at the top of the page.";
  return failed.message + (failed.mend && !failed.remedy ? "; " + failed.mend : "") + ".";
}

// address returns the view that the address names, and the fields that follow, as in #/messages?state=failed. The
// address of one message is #id=…&workflow=….
function address() {
  const [, name, rest] = location.hash.match(/^#?(?:\/(\w*)\??)?(.*)$/s);
  const fields = Object.fromEntries(new URLSearchParams(rest));
  if (fields.id) return { view: "message", fields };
  return { view: ["messages", "profile"].includes(name) ? name : "cluster", fields };
}

const addressOf = (view, fields = {}) => "#/" + view + (query(fields) && "?" + query(fields));
const linkTo = (label, href) => Object.assign(make("a", "", label), { href });

// messageLink returns a link to the page of a message.
const messageLink = (label, id, idEncoding, workflow) => linkTo(label, "#" + query({ id, idEncoding, workflow }));

// peerLink returns a link to the present page on another instance, or only the label if that instance has no dashboard.
function peerLink(label, peer) {
  if (!peer?.url) return label;
  return linkTo(label, peer.url + "/" + location.hash);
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

// setHidden hides or shows a control. If it has the focus, that goes to the element with the id near.
function setHidden(id, isHidden, near) {
  if (isHidden && document.activeElement === at(id)) at(near).focus({ preventScroll: true });
  at(id).hidden = isHidden;
}

// choose sets the value of a field. A list first gets the option that it lacks.
function choose(id, value) {
  const field = at(id);
  const lacksOption = field.options && ![...field.options].some((option) => option.value === value);
  if (lacksOption) field.append(new Option(visible(value), value));
  field.value = value;
}

// afterTyping returns a listener that calls a function once no key has been pressed for a moment.
function afterTyping(call) {
  let timer = 0;
  return () => {
    clearTimeout(timer);
    timer = setTimeout(call, 300);
  };
}
