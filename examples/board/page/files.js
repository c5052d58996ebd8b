// The attachments of a card. Their content arrives after the card, and only while a member who has it is online.

import { $, arrange, clone, toast } from "./dom.js";

const PATIENCE = 20_000; // ms for finding a member with the file

function formatSize(bytes) {
  const power = Math.min(Math.floor(Math.log10(Math.max(bytes, 1)) / 3), 4);
  return `${Number((bytes / 1000 ** power).toPrecision(power ? 2 : 3))} ${["B", "kB", "MB", "GB", "TB"][power]}`;
}

export function drawFiles(connection, card, files) {
  const shown = new Map([...$(".files", card).children].map((row) => [row.dataset.file, row]));
  arrange($(".files", card), files.map((file) => shown.get(file.id) ?? newRow(connection, card.dataset.id, file)));
}

function newRow(connection, card, { id, value }) {
  const { name, size } = value;
  const row = clone("file");
  row.dataset.file = id;
  $(".name", row).textContent = name || "file";
  $(".size", row).textContent = formatSize(size);
  $(".download", row).title = `Download ${name}`;
  $(".download", row).onclick = () => download(row, connection.doc.url(value), name);
  $(".detach", row).onclick = () => connection.edit(() => ({ action: "detach", id: card, file: id }));
  return row;
}

export async function attach(connection, card, files) {
  card.ariaBusy = true;
  await connection.upload(async () => {
    for (const file of files) {
      await connection.doc.attach(file, card.dataset.id, { undoable: true }).catch((error) => toast(`“${file.name}” was not attached: ${error.message}`, true));
    }
  });
  card.ariaBusy = false;
}

// download tries the start of a file first, since a browser does not say why a download has failed.
async function download(row, url, name) {
  if (row.ariaBusy === "true") return;
  row.ariaBusy = true;
  try {
    const response = await fetch(url, { headers: { Range: "bytes=0-0" }, signal: AbortSignal.timeout(PATIENCE) });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    Object.assign(document.createElement("a"), { href: url, download: name || "file" }).click();
  } catch (error) {
    console.warn(error);
    toast(`“${name}” has not arrived. You and a member who has it must both be online.`, true);
  }
  row.ariaBusy = false;
}
