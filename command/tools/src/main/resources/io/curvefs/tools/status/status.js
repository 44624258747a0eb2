// Keeps a served status page current. It changes only what differs, so that selections and scrolled tables stay.
"use strict";
{
  const INTERVAL_MILLIS = 5000;
  // The command can need 15 s to collect a status if a part of the cluster does not respond.
  const FRESH_MILLIS = 30000;

  let latest = "";
  let renewedAt = Date.now();
  let isServed = true;
  let title = document.title;

  const morph = (shown, next) => {
    if (shown.nodeName !== next.nodeName) {
      shown.replaceWith(next);
    } else if (shown.nodeType !== Node.ELEMENT_NODE) {
      shown.nodeValue = next.nodeValue;
    } else {
      shown.getAttributeNames().filter((name) => !next.hasAttribute(name)).forEach((name) => shown.removeAttribute(name));
      next.getAttributeNames().forEach((name) => shown.setAttribute(name, next.getAttribute(name)));
      morphChildren(shown, next);
    }
  };

  // Identifies a section or a finding while its figures change, and while others come and go.
  const key = (node) => (node.nodeName === "SECTION" ? node.firstChild : node).textContent.replace(/\S*\d\S*/g, "");

  const morphChildren = (shown, next) => {
    const [old, wanted] = [shown, next].map((parent) => [...parent.childNodes]);
    const isAmong = (node, others) => /^(SECTION|P)$/.test(node.nodeName) && others.some((other) => key(other) === key(node));
    while (wanted.length > 0) {
      if (old.length === 0) {
        shown.append(wanted.shift());
      } else if (old[0].isEqualNode(wanted[0])) {
        old.shift();
        wanted.shift();
      } else if (isAmong(old[0], wanted) && key(old[0]) !== key(wanted[0])) {
        old[0].before(wanted.shift());
      } else if (isAmong(wanted[0], old) && key(old[0]) !== key(wanted[0])) {
        old.shift().remove();
      } else {
        morph(old.shift(), wanted.shift());
      }
    }
    old.forEach((node) => node.remove());
  };

  const showAge = () => {
    const seconds = Math.round((Date.now() - renewedAt) / 1000);
    const age = seconds < 120 ? `${seconds} s` : seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
    const isStale = !isServed || 1000 * seconds > FRESH_MILLIS;
    const reason = isServed ? "has not renewed them" : "has ended or cannot be reached. If you start it again, open its new URL";
    document.getElementById("stale").textContent = isStale ? `These figures are ${age} old: 'curvefs status --serve' ${reason}.` : "";
    document.body.classList.toggle("stale", isStale);
    document.title = isStale ? "curvefs status: out of date" : title;
  };

  const renew = async () => {
    try {
      const response = await fetch(location.href, { signal: AbortSignal.timeout(2 * INTERVAL_MILLIS) });
      const html = await response.text();
      isServed = response.ok;
      if (isServed && html !== latest) {
        const next = new DOMParser().parseFromString(html, "text/html");
        ["header", "main"].forEach((part) => morph(document.querySelector(part), next.querySelector(part)));
        [latest, title, renewedAt] = [html, next.title, Date.now()];
      }
    } catch {
      isServed = false;
    }
    showAge();
    setTimeout(renew, INTERVAL_MILLIS);
  };

  setTimeout(renew, INTERVAL_MILLIS);
}
