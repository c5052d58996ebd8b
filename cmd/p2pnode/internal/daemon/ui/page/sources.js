// A source is a file or folder that the user has dropped or chosen. Its read returns what upload takes.
import { ask, Failure } from "./api.js";
import { tar } from "./tar.js";

const fileSource = (file) => ({ name: file.name, file, read: async () => ({ body: file }) });

const secretSizeMax = 64 << 10; // bytes of a file that may be a key, as in the daemon
const entriesPerRequest = 200; // so many such files still fit a request

async function describe({ path, file }) {
  const bytes = new Uint8Array(file?.size <= secretSizeMax ? await file.arrayBuffer() : 0);
  return { path, folder: !file, data: btoa(Array.from(bytes, (b) => String.fromCharCode(b)).join("")) };
}

// withSecrets gives each entry that p2pnode add would leave out the path that is the reason.
async function withSecrets(entries) {
  for (let i = 0; i < entries.length; i += entriesPerRequest) {
    const batch = entries.slice(i, i + entriesPerRequest);
    const { paths } = await ask("secrets", { entries: await Promise.all(batch.map(describe)) });
    batch.forEach((e, j) => { e.secret = paths[j]; });
  }
  return entries;
}

// folderSource leaves out secrets and repos, as p2pnode add does. A repo holds a node's private key.
const folderSource = (name, list) => ({
  name,
  list,
  async read() {
    const entries = await list();
    const paths = new Set(entries.map((e) => e.path));
    const repos = entries.filter((e) => e.file && /(^|\/)key$/.test(e.path)).map((e) => e.path.slice(0, -"key".length))
      .filter((dir) => paths.has(`${dir}version`) || paths.has(`${dir}lock`));
    if (repos.includes("")) throw new Failure({ message: "This folder is a repo, which holds a node's private key.", hint: "Choose another folder." });
    const outside = entries.filter((e) => !repos.some((dir) => `${e.path}/`.startsWith(dir)));
    const secrets = [...new Set(outside.map((e) => e.secret).filter(Boolean))];
    return { body: tar([{ path: "." }, ...outside.filter((e) => !e.secret)]), folder: true, repos, secrets };
  },
});

// bundle is one folder of several sources. A name that repeats gets a number.
export const bundle = (sources) => folderSource(`${sources[0].name} and ${sources.length - 1} more`, async () => {
  const taken = new Set();
  const entries = [];
  for (const { name, file, list } of sources) {
    let path = name;
    for (let number = 2; taken.has(path); number++) path = name.replace(/((\.tar)?\.[^.]*)?$/, ` (${number})$1`);
    taken.add(path);
    entries.push({ path, file });
    for (const e of file ? [] : await list()) entries.push({ path: `${path}/${e.path}`, file: e.file, secret: e.secret && `${path}/${e.secret}` });
  }
  return entries;
});

async function walk(directory, prefix, entries) {
  const reader = directory.createReader();
  for (let batch; (batch = await new Promise((done, failed) => { reader.readEntries(done, failed); })).length;) {
    for (const e of batch) {
      const path = prefix + e.name;
      entries.push({ path, file: e.isFile ? await new Promise((done, failed) => { e.file(done, failed); }) : null });
      if (e.isDirectory) await walk(e, `${path}/`, entries);
    }
  }
  return entries;
}

// dropped must be called while the drop event is handled.
export function dropped(transfer) {
  return [...transfer.items].filter((item) => item.kind === "file").map((item) => {
    const entry = item.webkitGetAsEntry();
    return entry?.isDirectory ? folderSource(entry.name, async () => withSecrets(await walk(entry, "", []))) : fileSource(item.getAsFile());
  });
}

export function chosen(input) {
  const files = [...input.files];
  if (!input.webkitdirectory || !files.length) return files.map(fileSource);
  const name = files[0].webkitRelativePath.split("/")[0];
  return [folderSource(name, () => withSecrets(files.map((file) => ({ path: file.webkitRelativePath.slice(name.length + 1), file }))))];
}
