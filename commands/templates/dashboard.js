// Fetches this page again and again, and replaces the parts that have changed. The server renders and escapes all text.
"use strict";

const POLL_MS = 500;
const STALE_MS = 5000;
const search = document.getElementById("search");
const shown = new Map();
let requestedAt = Date.now();

function replacePart(part) {
  // An unchanged part stays in place, so that a command in it can be selected and copied.
  if (shown.get(part.id) === part.outerHTML) return;
  shown.set(part.id, part.outerHTML);
  const old = document.getElementById(part.id);
  const left = old.querySelector(".wide")?.scrollLeft;
  if (old.querySelector("details[open]")) part.querySelector("details")?.setAttribute("open", "");
  old.replaceWith(part);
  part.querySelector(".wide")?.scrollTo(left, 0);
}

function markIfStale() {
  if (Math.abs(Date.now() - requestedAt) > STALE_MS) document.body.classList.add("stale");
}

async function refresh() {
  const began = Date.now();
  // The pause runs beside the request, so that a slow answer does not also delay the next one.
  const pause = new Promise((resolve) => setTimeout(resolve, POLL_MS));
  const request = new AbortController();
  const timeout = setTimeout(() => request.abort(), STALE_MS);
  try {
    const query = new URLSearchParams({ lang: document.documentElement.lang, q: search.value });
    const response = await fetch(`${location.origin}${location.pathname}?${query}`, { signal: request.signal });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    // A proxy's error or login page is not news.
    if (response.ok && page.getElementById("verdict")) {
      page.querySelectorAll("[data-live]").forEach(replacePart);
      document.body.className = page.body.className;
      requestedAt = began;
    }
  } catch {
    // The page turns stale unless a later request succeeds.
  }
  clearTimeout(timeout);
  markIfStale();
  await pause;
  refresh();
}

setInterval(markIfStale, POLL_MS);
document.addEventListener("visibilitychange", markIfStale);
refresh();
