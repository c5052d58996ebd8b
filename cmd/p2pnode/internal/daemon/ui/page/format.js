// Numbers, times and IDs as the page prints them.

export function size(bytes) {
  const units = ["B", "kB", "MB", "GB", "TB"];
  let i = 0;
  for (; bytes >= 999.5 && i < units.length - 1; i++) bytes /= 1000;
  return `${bytes < 9.95 && i > 0 ? bytes.toFixed(1) : Math.round(bytes)} ${units[i]}`;
}

export const rate = (bytesPerSecond) => `${size(bytesPerSecond)}/s`;
export const percent = (part) => `${Math.floor(100 * part)}%`;
export const count = (n, noun) => `${n.toLocaleString()} ${noun}${n === 1 ? "" : "s"}`;
export const short = (id) => (id.length > 16 ? `${id.slice(0, 6)}…${id.slice(-6)}` : id);
export const when = (time) => new Date(time).toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
export const newestFirst = (a, b) => new Date(b.created ?? 0) - new Date(a.created ?? 0);
