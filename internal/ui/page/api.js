// The control API: events, one JSON object a line, of which the last is a result or an error.

// The key follows the # of the address, and buys the token once. The tab keeps that across reloads.
if (location.hash.length > 1) {
  const key = location.hash.slice(1);
  history.replaceState(null, "", "/");
  const answer = await fetch("/token", { method: "POST", headers: { Authorization: `Bearer ${key}` } }).catch(() => null);
  if (answer?.ok) sessionStorage.setItem("token", await answer.text());
}
addEventListener("hashchange", () => location.reload()); // a new address was pasted into this tab
export const token = sessionStorage.getItem("token");
const headers = { Authorization: `Bearer ${token}` };

const parse = (text) => text.split("\n").slice(0, -1).filter(Boolean).map((line) => JSON.parse(line)); // whole lines
const errorOf = (event) => new Error([event.message, event.hint].filter(Boolean).join(": "));

function read(text) {
  const events = parse(text);
  const last = events.at(-1);
  if (last?.type === "error") throw errorOf(last);
  if (last?.type !== "result") throw new Error("The daemon stopped before it had answered.");
  return { items: events.filter((e) => e.type === "item"), result: last };
}

export async function call(route, { method = "GET", query = {} } = {}) {
  let answer;
  try {
    answer = await fetch(`/api/v1/${route}?${new URLSearchParams(query)}`, { method, headers });
  } catch {
    throw new Error("The daemon does not answer. Once it runs again, run: p2pnode ui");
  }
  if (answer.status === 401) throw new Error("The daemon was restarted. Open the page with: p2pnode ui");
  return read(await answer.text());
}

const refusalPause = 500; // milliseconds between two looks for a refusal

// refusal returns the error with which the daemon has refused an upload, if it has. The browser shows no
// answer while it is sending, and none at all if the daemon hangs up first.
async function refusal(id) {
  const text = await fetch(`/answer/${id}`, { headers }).then((answer) => (answer.ok ? answer.text() : "")).catch(() => "");
  const last = parse(text).at(-1);
  return last?.type === "error" ? errorOf(last) : null;
}

// upload adds a file. XMLHttpRequest reports how much is sent; fetch does not.
export function upload(file, share, progress) {
  return new Promise((done, failed) => {
    const id = crypto.randomUUID();
    const r = new XMLHttpRequest();
    r.open("POST", `/api/v1/add?${new URLSearchParams({ name: file.name, share })}`);
    r.setRequestHeader("Authorization", headers.Authorization);
    r.setRequestHeader("Content-Type", "application/octet-stream");
    r.setRequestHeader("Upload-Id", id);
    r.upload.onprogress = (e) => progress(e.total ? e.loaded / e.total : 1);
    r.onerror = async () => failed(await refusal(id) ?? new Error("The file could not be read, or the daemon does not answer."));
    r.onload = () => {
      try {
        done(read(r.responseText).result);
      } catch (e) {
        failed(e);
      }
    };
    async function watch() {
      if (r.readyState === XMLHttpRequest.DONE) return;
      const error = await refusal(id);
      if (!error) {
        setTimeout(watch, refusalPause);
        return;
      }
      r.abort();
      failed(error);
    }
    setTimeout(watch, refusalPause);
    r.send(file);
  });
}
