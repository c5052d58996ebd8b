// Sends the form's files in pieces, and resumes after a cut. The browser reads each piece from its disk as it sends.
const workersMax = 3;
const tinySize = 1 << 12; // bytes; a larger file first asks whether it is welcome, or has arrived already
const smallSize = 1 << 16; // bytes of the smallest piece
const readSize = 1 << 22; // bytes that a fingerprint reads at once
const pieceSizeMax = 1 << 24; // bytes; a crash of the receiver loses at most one piece
const silenceMax = 30e3; // milliseconds without progress, after which a request is repeated
const pauseMax = 5e3; // milliseconds between two attempts
const failuresDoubt = 16; // in a row, or about a minute, after which the link may have ended: no receiver is left to say so
const failuresMax = 720; // in a row: about the hour for which the receiver keeps a part

const at = (id) => document.getElementById(id);
const randomID = () => crypto.getRandomValues(new Uint32Array(4)).join("-");
const sleep = (time) => new Promise((done) => { setTimeout(done, time); });

let pieceSize = pieceSizeMax;
let jobs = []; // of the current batch; each is waiting, sending, sent, failed or cancelled
const inState = (...states) => jobs.filter((job) => states.includes(job.state));

// hash mixes numbers into a sum of 32 bits. A page over plain HTTP has no WebCrypto.
function hash(numbers, start = 0) {
  let sum = start;
  for (let i = 0; i < numbers.length; i++) {
    sum = Math.imul(sum ^ numbers[i], 0x9e3779b1);
    sum ^= sum >>> 15;
  }
  return sum;
}

// stored keeps an ID across a reload, unless the browser forbids that.
function stored(key) {
  try {
    return localStorage[key] ||= randomID();
  } catch {
    return randomID();
  }
}

// Each link has its own sender, since the links of a host share an origin.
const sender = stored(`sender ${hash(new TextEncoder().encode(at("form").action.toLowerCase()))}`);

// fingerprint recognises a file that is chosen again, which then resumes or is not sent at all. It covers all content,
// since names and sizes repeat, and some programs change a file but not its time.
async function fingerprint(job) {
  let sum = 0;
  for (let start = 0; start < job.file.size && job.state === "sending"; start += readSize) {
    const bytes = await job.file.slice(start, start + readSize).arrayBuffer();
    const words = new Int32Array(bytes, 0, bytes.byteLength >> 2);
    sum = hash(new Uint8Array(bytes, words.byteLength), hash(words, sum));
  }
  return `${sum} ${job.file.lastModified}`;
}

// request sends bytes from the job's offset on. Its answer has no offset if it is a proxy's, or if the connection failed.
function request(job, method, length) {
  const { id, file, offset } = job;
  const query = new URLSearchParams({ id, sender, offset, size: file.size, modified: file.lastModified });
  if (job.isText) query.set("text", "");
  return new Promise((done) => {
    const r = new XMLHttpRequest(); // fetch does not report how much it has sent
    job.abort = () => r.abort();
    let timer = setTimeout(job.abort, silenceMax);
    r.upload.onprogress = (e) => {
      clearTimeout(timer);
      timer = setTimeout(job.abort, silenceMax);
      job.sent = offset + e.loaded;
    };
    r.onloadend = () => {
      clearTimeout(timer);
      done({ status: r.status, text: r.responseText, offset: r.getResponseHeader("Upload-Offset") });
    };
    r.open(method, `${at("form").action}${job.path.split("/").map(encodeURIComponent).join("/")}?${query}`);
    r.send(length ? file.slice(offset, offset + length) : null);
  });
}

// send repeats requests until the file has arrived. An empty piece asks for the offset, and for a refusal, which a
// browser does not read while it sends.
async function send(job) {
  let length = job.file.size > tinySize ? 0 : tinySize;
  while (job.state === "sending") {
    const answer = await request(job, "PUT", length);
    const isOurs = answer.offset !== null;
    if (isOurs && answer.status === 201) return "sent";
    if (isOurs && [202, 409].includes(answer.status)) {
      if (Number(answer.offset) > job.offset) job.failures = 0;
      job.offset = Number(answer.offset);
      job.sent = job.offset;
      job.isCut = false;
      length = answer.status === 202 ? pieceSize : 0;
    } else if (isOurs && ![408, 503].includes(answer.status)) {
      throw new Error(answer.text);
    } else if (answer.status === 413 && length > smallSize) { // the limit of a proxy
      length /= 2;
      pieceSize = length;
    } else {
      await pause(job);
      length = 0;
    }
  }
  await request(job, "DELETE", 0);
  return "cancelled";
}

async function pause(job) {
  job.isCut = true;
  job.failures++;
  if (job.failures > failuresMax) throw new Error("The receiver does not answer.");
  await job.file.slice(0, 1).arrayBuffer(); // fails if the cause is a changed or deleted file
  await sleep(Math.min(pauseMax, 100 * 2 ** job.failures));
}

// giveBack returns a text that was not sent to its box, since it exists nowhere else.
function giveBack(job) {
  if (!job.text) return;
  at("text").value = [at("text").value, job.text].filter(Boolean).join("\n");
  job.text = "";
}

async function perform(job) {
  job.state = "sending";
  try {
    job.id = job.isText ? randomID() : `${sender} ${await fingerprint(job)}`;
    job.state = await send(job);
  } catch (e) {
    job.state = "failed";
    job.error = e.message;
    giveBack(job);
  }
  addRow(job);
  advance();
}

function advance() {
  inState("waiting").slice(0, workersMax - inState("sending").length).forEach(perform);
}

function add(entries) {
  const files = entries.filter((entry) => entry.file);
  for (const { path } of entries.filter((entry) => !entry.file)) addRow({ path, error: "An empty folder is not sent." });
  if (!files.length) return;
  if (!inState("waiting", "sending").length) jobs = [];
  for (const file of files) jobs.push({ ...file, state: "waiting", offset: 0, sent: 0, failures: 0 });
  advance();
  draw();
}

// addRow puts failures first.
function addRow({ path, state, error }) {
  const element = (tag, properties) => Object.assign(document.createElement(tag), properties);
  const row = element("li");
  row.append(element("bdi", { textContent: path.replace(/[\u202d\u202e]/g, "\ufffd") }), element("span", { textContent: error ?? state, className: error ? "note error" : "note" }));
  if (error) at("rows").prepend(row);
  else at("rows").append(row);
}

function summary() {
  const sent = inState("sent").length;
  const count = `${sent} of ${jobs.length} sent.`;
  if (inState("sending").some((job) => job.isCut && job.failures >= failuresDoubt)) {
    return `${count} Waiting for the receiver… If you are online, the link may have ended: ask for a new one.`;
  }
  if (inState("sending").some((job) => job.isCut)) return `${count} Waiting for the receiver…`;
  if (inState("sending").length) return `${count} Keep this page open.`;
  if (sent < jobs.length) return `Only ${count} ${inState("failed")[0]?.error ?? ""}`;
  return sent === 1 ? "Your file has arrived." : `All ${sent} files have arrived.`;
}

function draw() {
  at("progress").hidden = !jobs.length;
  at("cancel").hidden = !inState("sending").length;
  at("bar").max = jobs.reduce((sum, job) => sum + job.file.size + 1, 0);
  at("bar").value = jobs.reduce((sum, job) => sum + (job.state === "sent" ? job.file.size + 1 : job.sent), 0);
  if (at("state").textContent !== summary()) at("state").textContent = summary(); // or a screen reader repeats it
}

// filesOf lists a dropped file or folder. An empty folder gives an entry without a file.
async function filesOf(entry) {
  if (entry.isFile) return [{ file: await new Promise(entry.file.bind(entry)), path: entry.fullPath.slice(1) }];
  const reader = entry.createReader();
  const files = [];
  for (;;) {
    const batch = await new Promise(reader.readEntries.bind(reader));
    if (!batch.length) return files.length ? files.flat() : [{ path: entry.fullPath.slice(1) }];
    files.push(...await Promise.all(batch.map(filesOf)));
  }
}

for (const input of [at("files"), at("folder")]) {
  input.parentNode.className = input.multiple ? "button primary" : "button";
  input.onchange = () => {
    const files = [...input.files].map((file) => ({ file, path: file.webkitRelativePath || file.name }));
    add(files.length || input.multiple ? files : [{ path: "The folder" }]);
    input.value = "";
  };
}
Object.assign(at("send"), { textContent: "Send the text", className: "button" });
at("form").onsubmit = (e) => {
  e.preventDefault();
  const text = at("text").value;
  if (text) add([{ file: new File([text], ""), path: "message.txt", isText: true, text }]);
  at("text").value = "";
};
at("cancel").onclick = () => {
  for (const job of inState("waiting", "sending")) {
    job.state = "cancelled";
    job.abort?.();
    giveBack(job);
  }
};
document.ondragover = (e) => e.preventDefault();
document.ondrop = async (e) => {
  const entries = [...e.dataTransfer.items].map((item) => item.webkitGetAsEntry()).filter(Boolean);
  if (!entries.length) return;
  e.preventDefault();
  try {
    add((await Promise.all(entries.map(filesOf))).flat());
  } catch (failure) {
    addRow({ path: entries[0].name, error: failure.message });
  }
};
addEventListener("beforeunload", (e) => inState("sending").length && e.preventDefault());
setInterval(draw, 250);
