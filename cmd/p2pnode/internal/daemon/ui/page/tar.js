// A tar archive as a Blob. The Blob refers to the files, so the browser reads them only as it sends.

const block = 512;
const bytes = (text) => new TextEncoder().encode(text);
const padding = (size) => new Uint8Array((block - (size % block)) % block);

function header(type, size) {
  const h = new Uint8Array(block);
  h.set(bytes("entry"), 0);
  h.set(bytes(size.toString(8).padStart(11, "0")), 124);
  h.set(bytes(`        ${type}`), 148); // the checksum counts its own field as spaces
  h.set(bytes("ustar\u000000"), 257);
  h.set(bytes(`${h.reduce((a, b) => a + b).toString(8).padStart(6, "0")}\0`), 148);
  return h;
}

// record is one of a PAX header. It begins with its length, digits included.
function record(key, value) {
  const rest = ` ${key}=${value}\n`;
  const size = bytes(rest).length;
  return `${size + String(size + String(size).length).length}${rest}`;
}

// tar takes entries of a path and a file; without a file the entry is a directory. Names and sizes go into
// PAX headers, which limit neither. Modes and times stay 0, which the daemon takes as not recorded.
export function tar(entries) {
  const parts = entries.flatMap(({ path, file }) => {
    const pax = bytes(record("path", path) + record("size", file?.size ?? 0));
    const head = [header("x", pax.length), pax, padding(pax.length), header(file ? "0" : "5", 0)];
    return file ? [...head, file, padding(file.size)] : head;
  });
  return new Blob([...parts, new Uint8Array(2 * block)]);
}
