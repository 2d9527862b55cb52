// Keeps the page up to date: on each change it fetches the page again and replaces the main part.
// The page also works without it. It sends only GET requests.
"use strict";

const script = document.currentScript.src;
const main = document.getElementById("main");
const announcement = document.getElementById("announcement");
const live = document.getElementById("live");
let refreshing = false;
let refreshAgain = false;
let loadedAt = performance.now();
let version = document.body.dataset.version;
let typing;

// If the page has only some of the fleets, the daemon searches. The address keeps the search for later updates.
function search(box) {
  if (!box.form.hasAttribute("data-on-server")) return filterRows();
  clearTimeout(typing);
  typing = setTimeout(() => {
    const address = new URL(location.href);
    address.searchParams.set("q", document.getElementById("q").value);
    address.searchParams.delete("page");
    history.replaceState(null, "", address);
    refresh();
  }, 250);
}

function filterRows() {
  const box = document.getElementById("q");
  if (!box || box.form.hasAttribute("data-on-server")) return;
  const words = box.value.toLowerCase().split(/\s+/).filter(Boolean);
  const rows = [...document.querySelectorAll("[data-text]")];
  let shown = 0;
  for (const row of rows) {
    const text = row.dataset.text.toLowerCase();
    row.hidden = !words.every((word) => text.includes(word));
    if (!row.hidden) shown += 1;
  }
  const found = document.getElementById("found");
  if (found && rows.length) found.textContent = `${shown} of ${rows.length}`;
}

function duration(seconds) {
  if (seconds < 120) return `${seconds}s`;
  const [large, small, size] = seconds < 7200 ? ["m", "s", 60] : ["h", "m", 3600];
  const rest = Math.floor((seconds % size) / (size / 60));
  return `${Math.floor(seconds / size)}${large}` + (rest ? `${rest}${small}` : "");
}

// Countdowns use the daemon's clock, because the reader's may be wrong. The time of a simulated region may run faster;
// the countdown shows real seconds.
function updateCountdowns() {
  const updated = document.getElementById("updated");
  const pace = Number(updated.dataset.pace);
  const passed = (performance.now() - loadedAt) / 1000;
  for (const due of document.querySelectorAll("time.due")) {
    const ahead = (Date.parse(due.dateTime) - Date.parse(updated.dateTime)) / 1000;
    const left = Math.round(ahead / pace - passed);
    due.textContent = left > 0 ? `in ${duration(left)}` : "now";
  }
}

function replaceMain(fresh) {
  // Keeps opened details, the place in the table, the search text and the keyboard focus.
  // A fold that the reader has not touched follows the daemon, which opens changes that wait for approval.
  const folds = [...main.querySelectorAll("details[id]")]
    .filter((one) => one.open !== one.hasAttribute("data-urgent"))
    .map((one) => [one.id, one.open]);
  const scrolled = main.querySelector(".wide")?.scrollTop ?? 0;
  const active = document.activeElement;
  const href = active && main.contains(active) ? active.getAttribute("href") : null;
  const oldBox = document.getElementById("q");
  const query = oldBox ? oldBox.value : null;
  const boxFocused = oldBox !== null && active === oldBox;
  const oldHeadline = document.getElementById("headline")?.textContent;
  main.replaceChildren(...fresh.childNodes);
  for (const [id, open] of folds) document.getElementById(id)?.toggleAttribute("open", open);
  const box = document.getElementById("q");
  if (box && query !== null) box.value = query;
  if (boxFocused) {
    box?.focus();
    box?.setSelectionRange(oldBox.selectionStart, oldBox.selectionEnd);
  } else if (href) main.querySelector(`a[href="${CSS.escape(href)}"]`)?.focus();
  const headline = document.getElementById("headline")?.textContent;
  if (headline !== oldHeadline) announcement.textContent = headline;
  filterRows();
  main.querySelector(".wide")?.scrollTo(0, scrolled);
  updateCountdowns();
}

async function refresh() {
  if (refreshing) {
    refreshAgain = true;
    return;
  }
  refreshing = true;
  try {
    const response = await fetch(location.href, { headers: { Accept: "text/html" } });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    // The daemon's page with status 503 says what it cannot know. That of a proxy has no time of an update.
    if ((response.ok || response.status === 503) && page.getElementById("updated")) {
      document.getElementById("updated").replaceWith(page.getElementById("updated"));
      loadedAt = performance.now();
      version = page.body.dataset.version;
      replaceMain(page.getElementById("main"));
    }
  } catch {
    live.hidden = true;
  } finally {
    refreshing = false;
    if (refreshAgain) {
      refreshAgain = false;
      setTimeout(refresh, 1000);
    }
  }
}

const stream = new EventSource(new URL("../events", script));
stream.addEventListener("changed", (event) => {
  // "elsewhere" comes every few seconds, also if nothing has changed. It must not take away text that is being copied.
  const isUnwanted = document.hidden || !getSelection().isCollapsed;
  if (event.data === "elsewhere" && isUnwanted) return;
  if (event.data !== version) refresh();
});
stream.addEventListener("open", () => {
  live.hidden = false;
});
stream.addEventListener("error", () => {
  live.hidden = true;
});
document.addEventListener("input", (event) => {
  if (event.target.id === "q") search(event.target);
});
// A link to a folded section opens it.
function openLinked() {
  document.getElementById(location.hash.slice(1))?.closest("details")?.setAttribute("open", "");
}
addEventListener("hashchange", openLinked);
openLinked();
setInterval(updateCountdowns, 1000);
updateCountdowns();
filterRows();
