// The links from the figures of the profile to their messages.
"use strict";

// The rows for the time between steps, and for sleeps and waits, are no steps that a message has.
const isRemainder = (row) => ["no-step", "waiting"].includes(row.kind);
const isStep = (row) => !!row.step && !isRemainder(row);

// Beyond its limit the profile sums up further names as one, which no filter selects.
const filterName = (name) => name === "(other)" ? "" : name;

// listAddress returns the address of the list for a row's workflow in a period, with further filters.
const listAddress = (row, { from, to }, filters) =>
  addressOf("messages", { workflow: filterName(row.workflow), ...filters, fromMs: from, toMs: to });

// slowerAddress returns the address of the messages in which a row took at least the given time. No list selects
// by a remainder, so such a row leads only to its slowest message, if that is given.
function slowerAddress(row, period, us, slowest) {
  if (isRemainder(row)) return slowest && slowestLink(slowest, row.workflow).hash;

  const step = filterName(row.step);
  const stored = step ? us : us - us % 1000; // An attempt is stored in whole milliseconds.
  return listAddress(row, period, { step, slowerThan: durationText(Math.max(1, stored)), slowest });
}

// The histogram rounds a percentile up, so its list begins a little below it.
const percentileAddress = (row, period, us) => slowerAddress(row, period, 0.98 * us);

// spikeAddress returns the address of the messages in the upper half of a spike. On the logarithmic axis, their times
// lie nearer to the maximum than to the row's median.
function spikeAddress(row, period, maxUs, slowest) {
  const halfway = Math.sqrt(Math.max(1, row.p50Us) * maxUs);
  return slowerAddress(row, period, Math.min(halfway, 0.98 * maxUs), slowest);
}

// figureLink returns a figure, which is a link if it has an address.
const figureLink = (label, address) => address ? linkTo(label, address) : label;

function failedAddress(row, period) {
  const failedStep = filterName(row.step);
  return listAddress(row, period, { failedStep, failedAttempt: !failedStep });
}

// slowestLink returns a link to the message that a maximum names. A run is named by its key.
function slowestLink(id, workflow) {
  const runPrefix = `flow/${workflow}/`;
  return messageLink(visible(id.startsWith(runPrefix) ? id.slice(runPrefix.length) : id), id, "", filterName(workflow));
}
