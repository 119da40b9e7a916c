// The table of the times of workflows and steps. It uses the helpers of dashboard.js and messages.js.
"use strict";

const mostProfiled = 100; // rows

const stepTime = (us) => us === null ? "" :
  us < 1000 ? us + " µs" : us < 9950 ? (us / 1000).toFixed(1) + " ms" : span(us / 1000);

// shareCell returns the bar of a step. Its share can exceed 1, if it runs several times at once.
function shareCell(row) {
  if (row.maxUs === null || !row.step) return "";
  const bar = make("i", "");
  bar.style.width = Math.min(row.share, 1) * 100 + "%";
  return make("div", "share", make("span", "", Math.round(row.share * 100) + " %"), make("span", "track", bar));
}

function drawProfile(steps) {
  at("profile-table").hidden = !steps.length;
  rows("profile", steps.map((row) => [
    row.step ? make("div", "inner", nameOf(visible(row.step))) : make("b", "", nameOf(visible(row.workflow))),
    row.runs.toLocaleString(), row.failures ? make("span", "bad", row.failures.toLocaleString()) : "",
    row.open ? row.open.toLocaleString() : "",
    stepTime(row.p50Us), stepTime(row.p99Us), stepTime(row.maxUs), shareCell(row),
  ]));
}

async function lookAtProfile() {
  if (chosen()) return;
  if (!known?.master) {
    drawProfile([]);
    text("profile-note", known ? "Only a master has these figures, and there is none." : "");
    return;
  }
  try {
    const { instance, since, lost, omitted, steps } = await ask("v1/profile", { headers: headers() });
    const more = Math.max(0, steps.length - mostProfiled) + (omitted || 0);
    drawProfile(steps.slice(0, mostProfiled));
    text("profile-note", (steps.length ? "Measured on " : "No workflow has run on ") + instance + " since " + clock(since) + "." +
      (lost ? " The figures may lack " + count(lost, "dropped event") + "." : "") +
      (more ? " There, interlok-ha profile shows " + count(more, "more row") + "." : ""));
  } catch (failed) {
    drawProfile([]);
    text("profile-note", "The figures are not shown: " + explain(failed));
  }
}

look().then(() => round(lookAtProfile, 3 * every));
