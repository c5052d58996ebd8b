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

function read(text) {
  const events = text.split("\n").filter(Boolean).map((line) => JSON.parse(line));
  const last = events.at(-1);
  if (last?.type === "error") throw new Error([last.message, last.hint].filter(Boolean).join(": "));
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

// upload adds a file. XMLHttpRequest tells how much is sent; fetch does not.
export function upload(file, share, progress) {
  return new Promise((done, failed) => {
    const r = new XMLHttpRequest();
    r.open("POST", `/api/v1/add?${new URLSearchParams({ name: file.name, share })}`);
    r.setRequestHeader("Authorization", headers.Authorization);
    r.setRequestHeader("Content-Type", "application/octet-stream");
    r.upload.onprogress = (e) => progress(e.total ? e.loaded / e.total : 1);
    r.onerror = () => failed(new Error("The file could not be read, or the daemon does not answer."));
    r.onload = () => {
      try {
        done(read(r.responseText).result);
      } catch (e) {
        failed(e);
      }
    };
    r.send(file);
  });
}
