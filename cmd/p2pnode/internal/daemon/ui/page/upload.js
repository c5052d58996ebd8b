// Uploads use XMLHttpRequest, since fetch does not report how much it has sent.
import { Failure, headers, offline, wholeEvents } from "./api.js";

const refusalPause = 500; // milliseconds between two checks for a refusal

// refusal returns the error with which the daemon has refused an upload, if it has. The browser shows no
// answer while it is sending, and none at all if the daemon hangs up first.
async function refusal(id) {
  const text = await fetch(`/answer/${id}`, { headers }).then((answer) => (answer.ok ? answer.text() : "")).catch(() => "");
  const last = wholeEvents(text).at(-1);
  return last?.type === "error" ? new Failure(last) : null;
}

// upload adds a file, or a folder as a tar, and returns the result. progress gets the part that is sent.
export function upload({ body, folder }, query, progress, signal) {
  return new Promise((done, failed) => {
    signal.throwIfAborted();
    const id = crypto.randomUUID();
    const r = new XMLHttpRequest();
    r.open("POST", `/api/v1/add?${new URLSearchParams(query)}`);
    r.setRequestHeader("Authorization", headers.Authorization);
    r.setRequestHeader("Content-Type", folder ? "application/x-tar" : "application/octet-stream");
    r.setRequestHeader("Upload-Id", id);
    r.upload.onprogress = (e) => progress(e.total ? e.loaded / e.total : 1);
    r.onerror = async () => failed(await refusal(id) ?? new Error("The file could not be read, or the daemon does not answer."));
    r.onload = () => {
      const last = r.status === 401 ? null : wholeEvents(r.responseText).at(-1);
      if (last?.type === "result") done(last);
      else failed(last?.type === "error" ? new Failure(last) : offline());
    };
    const abort = (error) => { r.abort(); failed(error); };
    signal.onabort = () => abort(signal.reason);
    async function watch() {
      if (r.readyState === XMLHttpRequest.DONE || signal.aborted) return;
      const error = await refusal(id);
      if (error) abort(error);
      else setTimeout(watch, refusalPause);
    }
    setTimeout(watch, refusalPause);
    r.send(body);
  });
}
