// Polling keeps the cards current. A stream for each would use up the browser's six connections to the daemon.
import { at, setText } from "./dom.js";
import { showError } from "./feedback.js";

const polls = new Map(); // the refresh of each poll, and whether its card is on the screen

// poll runs draw every few seconds while the card of an element is on the screen, or always. It returns a
// function that draws at once. Draws never overlap, so an old answer cannot replace a newer one.
export function poll(id, seconds, draw, { always = false } = {}) {
  const card = at(id).closest("section");
  const wanted = () => always || (!document.hidden && card.checkVisibility());
  let last = Promise.resolve();
  async function attempt() {
    try {
      await draw();
      showError(card, null, "poll");
    } catch (e) {
      if (e.offline) setText(at("error"), `${e.message} ${e.hint}`);
      else showError(card, e, "poll");
    }
  }
  const refresh = () => (last = last.then(attempt));
  async function repeat() {
    if (wanted()) await refresh();
    setTimeout(repeat, 1000 * seconds);
  }
  polls.set(refresh, () => !always && wanted());
  setTimeout(repeat);
  return refresh;
}

// refreshVisible draws the cards that have just come onto the screen.
export function refreshVisible() {
  for (const [refresh, visible] of polls) if (visible()) refresh();
}

document.addEventListener("visibilitychange", refreshVisible);
