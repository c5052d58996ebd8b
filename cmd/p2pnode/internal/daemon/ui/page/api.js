// The daemon's routes. An answer is events, one JSON object a line, of which the last is a result or an error.

// A key follows the # of the address and buys the token once. The tab keeps the token across reloads.
const keyInAddress = () => /^#(\w+)$/.exec(location.hash)?.[1];
if (keyInAddress()) {
  const key = keyInAddress();
  history.replaceState(null, "", "/");
  const answer = await fetch("/token", { method: "POST", headers: { Authorization: `Bearer ${key}` } }).catch(() => null);
  if (answer?.ok) sessionStorage.setItem("token", await answer.text());
}
addEventListener("hashchange", () => keyInAddress() && location.reload()); // a new address was pasted into this tab

export const token = sessionStorage.getItem("token");
export const headers = { Authorization: `Bearer ${token}` };

// A Failure has a hint on what to do. offline marks the loss of the daemon.
export class Failure extends Error {
  constructor({ message, code, hint, offline }) {
    super(message);
    Object.assign(this, { code, hint, offline });
  }
}

export const offline = () => new Failure({ message: "The daemon does not answer.", hint: "When it runs again, open a new page with p2pnode ui.", offline: true });

// wholeEvents parses the complete lines of a text.
export const wholeEvents = (text) => text.split("\n").slice(0, -1).filter(Boolean).map((line) => JSON.parse(line));

async function* eventsOf(path, request) {
  try {
    const answer = await fetch(path, { ...request, headers });
    if (answer.status === 401) throw offline();
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    try {
      for (let rest = "", chunk; !(chunk = await reader.read()).done;) {
        const text = rest + chunk.value;
        rest = text.slice(text.lastIndexOf("\n") + 1);
        yield* wholeEvents(text);
      }
    } finally {
      reader.cancel().catch(() => {});
    }
  } catch (e) {
    throw e.name === "AbortError" ? e : offline();
  }
}

// read returns the result with its items. Beyond limit items it ends the request and sets more.
async function read(events, limit = Infinity) {
  const items = [];
  for await (const e of events) {
    if (e.type === "error") throw new Failure(e);
    if (e.type === "result") return { ...e, items };
    if (e.type !== "item") continue;
    if (items.length === limit) return { items, more: true };
    items.push(e);
  }
  throw offline();
}

// get and post call the control API.
export const get = (route, query = {}, limit) => read(eventsOf(`/api/v1/${route}?${new URLSearchParams(query)}`), limit);
export const post = (route, form, signal) => read(eventsOf(`/api/v1/${route}`, { method: "POST", body: new URLSearchParams(form), signal }));

// ask calls one of the page's own routes.
export const ask = (route, body = {}) => read(eventsOf(`/ui/${route}`, { method: "POST", body: JSON.stringify(body) }));
